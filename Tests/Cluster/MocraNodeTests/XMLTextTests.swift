import Testing

@testable import MocraConnectors

@Suite("XML from AWS")
struct XMLTextTests {
    @Test func `a listing's keys keep their spaces, and their references are decoded`() {
        let xml = """
            <?xml version="1.0" encoding="UTF-8"?>
            <ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><KeyCount>2</KeyCount>
            <Contents><Key> a  &amp;lt; é&#x9;&#13;</Key></Contents><Contents><Key>b&#xE9;</Key></Contents>
            <IsTruncated>false</IsTruncated></ListBucketResult>
            """
        let page = XMLText(Array(xml.utf8))
        #expect(page.texts("Key") == [" a  &lt; é\t\r", "bé"])
        #expect(page.text("IsTruncated") == "false")
        #expect(page.text("NextContinuationToken") == nil)
    }

    @Test func `an error is read after the white space that keeps a connection alive`() {
        let error = XMLText(Array("  \n<Error><Code>InternalError</Code><Message/></Error>".utf8))
        #expect(error.text("Code") == "InternalError")
        #expect(error.text("Message") == "")
    }

    @Test(arguments: ["", "Bad Gateway", "<html><body><code>502</code></body></html>"])
    func `a body that is not AWS's has no code`(body: String) {
        #expect(XMLText(Array(body.utf8)).text("Code") == nil)
    }

    @Test func `a response that is cut off gives no part of a value`() {
        #expect(XMLText(Array("<Result><UploadId>abc".utf8)).text("UploadId") == nil)
    }
}
