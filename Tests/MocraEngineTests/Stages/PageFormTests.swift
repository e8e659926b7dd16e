// Tests building requests from HTML forms, and requests with a body.
import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Forms") struct PageFormTests {
    private func page(_ html: String) throws -> Response {
        Response(try FixturePage("http://a.test/dir/page?old=1", html: html))
    }

    /// Returns the method, URL and body of the request that submits a form in `html`.
    private func sent(
        _ html: String, _ selector: String = "form", _ values: KeyValuePairs<String, String?> = [:],
        button: String? = nil
    ) throws -> String {
        let request = try page(html).form(selector, values, button: button)
        let body = String(decoding: request.body, as: UTF8.self)
        return "\(request.method) \(request.url.href)" + (body.isEmpty ? "" : " \(body)")
    }

    @Test(
        "a form yields the request that a browser would send",
        arguments: [
            ("<form><input name=q value='a b&amp;c=é*'>", "GET http://a.test/dir/page?q=a+b%26c%3D%C3%A9*"),
            ("<form action=''>", "GET http://a.test/dir/page"),
            ("<base href=/x/><form action=find><input name=q>", "GET http://a.test/x/find?q="),
            (
                "<form method=POST action=/to><input type=hidden name=t value=1><input type=checkbox name=a>"
                    + "<input type=checkbox name=b checked><input type=radio name=r value=1>"
                    + "<input type=radio name=r value=2 checked><input name=no disabled>"
                    + "<input value=nameless>"
                    + "<input type=file name=f><input type=reset name=x value=x><input type=button name=y>",
                "POST http://a.test/to t=1&b=on&r=2&f="
            ),
            (
                "<form><input name=t value='a&#10;b'><input type=range name=r><input type=color name=c>"
                    + "<input type=email name=e value=' a '><input type=radio name=o value=1 checked>"
                    + "<input type=radio name=o value=2 checked><input type=submit name=s>",
                "GET http://a.test/dir/page?t=ab&r=50&c=%23000000&e=a&o=2&s=Submit"
            ),
            (
                "<form method=post><select name=s><option disabled value=0>0<option value=1>one<option>two"
                    + "</select><select name=m multiple><option selected>a<option>b<option selected>c"
                    + "</select><select name=l size=3><option>a</select><select name=c><option>a"
                    + "<option selected>b</select>",
                "POST http://a.test/dir/page?old=1 s=1&m=a&m=c&c=b"
            ),
            (
                "<form method=post><textarea name=t>\none\ntwo &amp; three</textarea>",
                "POST http://a.test/dir/page?old=1 t=one%0D%0Atwo+%26+three"
            ),
            (
                "<input name=before form=f><form id=f method=post><input name=in><input name=other form=g>"
                    + "<fieldset disabled>"
                    + "<legend><input name=legend></legend><input name=off></fieldset>"
                    + "<datalist><input name=data></datalist></form><input name=outside>"
                    + "<button form=f name=go value=1>",
                "POST http://a.test/dir/page?old=1 before=&in=&legend=&go=1"
            ),
            (
                "<form method=post><button type=button name=a value=1></button><input type=submit name=b "
                    + "value=2>"
                    + "<button name=c value=3>", "POST http://a.test/dir/page?old=1 b=2"
            ),
        ])
    func entries(html: String, expected: String) throws {
        #expect(try sent(html) == expected)
    }

    @Test(
        "a form with misnested tags or disabled controls sends what a browser would",
        arguments: [
            (
                "<table><form method=post><tr><td><input type=hidden name=csrf value=1></td></tr>"
                    + "<tr><td><input name=user></td></tr></form></table><input name=after>",
                "csrf=1&user="
            ),
            ("<div><form method=post></div><input name=a></form><input name=b>", "a="),
            (
                "<form method=post><select name=c><option value='' disabled selected>Choose<option>1</select>"
                    + "<select name=d><optgroup disabled><option>1</optgroup><option>2</select>"
                    + "<fieldset disabled><legend><select name=e><option>3</select></legend></fieldset>",
                "d=2&e=3"
            ),
            (
                "<form method=post><textarea name=t>\n\nx</textarea><input type=hidden name=h value='1\n2'>",
                "t=%0D%0Ax&h=1%0D%0A2"
            ),
        ])
    func browsers(html: String, expected: String) throws {
        let request = try sent(html)
        #expect(request.hasSuffix(" " + expected), "\(request)")
    }

    @Test("form extraction fails as too costly if nested <option> tags repeat a huge text")
    func texts() throws {
        let options = String(repeating: "<option selected><div>", count: 300)
        let html = "<form><select multiple name=a>" + options + String(repeating: "x", count: 1_000_000)
        #expect(throws: ExtractionError.tooCostly(selector: "form")) { try sent(html) }
    }

    @Test("values given for a form submission replace its fields in place, and new fields are appended")
    func values() throws {
        let html =
            "<form id=one method=post><input name=token value=t><input name=user value=x><input name=keep "
            + "type=checkbox checked><input name=tag value=a><input name=tag value=b></form>"
        let user = "ann"
        #expect(
            try sent(
                html, "#one", ["user": user, "keep": nil, "tag": "c", "more": "1", "tag": "d", "gone": nil])
                == "POST http://a.test/dir/page?old=1 token=t&user=ann&tag=c&tag=d&more=1")
        // A selector that matches an element inside a form selects that form.
        #expect(try sent("<form><input name=a></form><form><input name=b>", "input[name=b]").hasSuffix("?b="))
    }

    @Test("a submit button adds its value, and can override the form's action and method")
    func buttons() throws {
        let html =
            "<form method=post action=/save><button name=do value=save>Save</button><button id=d name=do "
            + "value=drop "
            + "formaction=/drop formmethod=get>Drop</button><input type=image name=map src=m.png></form>"
        #expect(try sent(html) == "POST http://a.test/save do=save")
        #expect(try sent(html, button: "#d") == "GET http://a.test/drop?do=drop")
        #expect(try sent(html, button: "[type=image]") == "POST http://a.test/save map.x=0&map.y=0")
    }

    @Test("a form that cannot be submitted throws an error with the reason")
    func faults() throws {
        #expect(throws: ExtractionError.missing(selector: "#login")) { try sent("<form>", "#login") }
        #expect(throws: ExtractionError.missing(selector: "p")) { try sent("<p>", "p") }
        #expect(throws: ExtractionError.missing(selector: "#b")) { try sent("<form><i id=b>", button: "#b") }
        #expect(throws: ExtractionError.self) { try sent("<form>", "form[") }
        #expect(
            performing: { try sent("<form action='mailto:a@b'>") }, throws: { "\($0)".contains("mailto:a@b") }
        )
        let long = String(repeating: "é", count: 1 << 19)
        #expect(performing: { try sent("<form>", "form", ["a": long]) }, throws: { "\($0)".contains("long") })
    }

    @Test("a request encodes query parameters, form fields and JSON")
    func bodies() throws {
        let url = try WebURL("http://a.test/?a=1")
        #expect(
            try Request(url, query: ["b": "2 3", "c": "é"]).url.href == "http://a.test/?a=1&b=2+3&c=%C3%A9")
        #expect(try Request(url, query: [:]).url == url)
        let form = Request(url, form: ["a": "1&2", "a": "3"])
        #expect(form.method == "POST" && String(decoding: form.body, as: UTF8.self) == "a=1%262&a=3")
        let json = try Request(url, json: ["ids": [1, 2]])
        #expect(json.headers == [HeaderField("Content-Type", "application/json")])
        #expect(String(decoding: json.body, as: UTF8.self) == #"{"ids":[1,2]}"#)
        #expect(throws: JSONEncodingError.self) { try Request(url, json: [Double.nan]) }
    }

    @Test("a multipart body is deterministic, and Python can parse it")
    func parts() async throws {
        let url = try WebURL("http://a.test/")
        let file = [UInt8]("--mocra\r\n\r\n".utf8) + (0...255).map { UInt8($0) }
        let parts = [FormPart("na\"me\r\n", "é"), FormPart("f", file: file, named: "a \"b\".bin")]
        let request = Request(url, parts: parts)
        #expect(request.body == Request(url, parts: parts).body)
        let type = try #require(request.headers.first?.value)
        let script = """
            import sys
            from email import message_from_bytes, policy
            head = f"Content-Type: {sys.argv[1]}\\r\\n\\r\\n".encode()
            message = message_from_bytes(head + bytes.fromhex(sys.stdin.read()), policy=policy.HTTP)
            for part in message.iter_parts():
                name = part.get_param("name", header="Content-Disposition")
                print([name, part.get_filename(), part.get_payload(decode=True).hex()])
            """
        func hex(_ bytes: [UInt8]) -> String {
            bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
        }
        let answer = try await run(
            "/usr/bin/python3", ["-I", "-c", script, type], input: .text(hex(request.body)))
        #expect(
            answer.standardOutput == """
                ['na%22me%0D%0A', None, 'c3a9']
                ['f', 'a %22b%22.bin', '\(hex(file))']

                """)
    }
}
