// Encoding detection for undeclared text in many languages.
import Foundation
import MocraExtraction
import MocraFastPath
import Testing

@Suite struct EncodingGuessTests {
    /// Converts a page to the encoding with this iconv name.
    private func encoded(_ text: String, _ name: String) throws -> [UInt8] {
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/usr/bin/iconv")
        process.arguments = ["-f", "UTF-8", "-t", name]
        let (input, output) = (Pipe(), Pipe())
        (process.standardInput, process.standardOutput) = (input, output)
        try process.run()
        try input.fileHandleForWriting.write(contentsOf: Data(text.utf8))
        try input.fileHandleForWriting.close()
        let bytes = Array(try output.fileHandleForReading.readToEnd() ?? Data())
        process.waitUntilExit()
        try #require(process.terminationStatus == 0)
        return bytes
    }

    @Test(
        "undeclared legacy encodings are detected for text in many languages",
        arguments: [
            (
                ["CP1251", "KOI8-R", "CP866", "ISO-8859-5"],
                "Все люди рождаются свободными и равными в своём достоинстве и правах."
            ),
            (
                ["CP1253"],
                "Όλοι οι άνθρωποι γεννιούνται ελεύθεροι και ίσοι στην αξιοπρέπεια και τα δικαιώματα."
            ),
            (["CP1255"], "כל בני האדם נולדו בני חורין ושווים בערכם ובזכויותיהם."),
            (["CP1256"], "يولد جميع الناس أحرارا متساوين في الكرامة والحقوق."),
            (["CP874"], "มนุษย์ทั้งหลายเกิดมามีอิสระและเสมอภาคกันในเกียรติศักดิ์และสิทธิ"),
            (["CP932", "EUC-JP"], "すべての人間は、生まれながらにして自由であり、かつ、尊厳と権利とについて平等である。"),
            (["GB18030"], "人人生而自由，在尊严和权利上一律平等。他们赋有理性和良心，并应以兄弟关系的精神相对待。"),
            (["BIG5"], "人人生而自由，在尊嚴和權利上一律平等。他們賦有理性和良心，並應以兄弟關係的精神相對待。"),
            (["CP949"], "모든 인간은 태어날 때부터 자유로우며 그 존엄과 권리에 있어 동등하다. 인간은 천부적으로 이성과 양심을 부여받았다."),
            (
                ["CP1252"],
                "Alle Menschen sind gleich an Würde geboren. Tous les êtres humains naissent égaux."
            ),
            (["UTF-16LE", "UTF-16BE"], "All human beings are born free and equal in dignity and rights."),
        ])
    func languages(_ encodings: [String], _ text: String) throws {
        let html = "<html><head><title>A page</title></head><body><p class=text>\(text)</p></body></html>"
        for name in encodings {
            #expect(try read(encoded(html, name)) == text, "\(name)")
        }
    }

    /// A declared charset overrides detection, and valid UTF-8 is read as UTF-8.
    @Test("an encoding is guessed only for undeclared text that is not UTF-8")
    func onlyWhereNothingElseSays() throws {
        let bytes = try encoded("<p>Все люди рождаются свободными", "CP1251")
        #expect(try read(bytes, charset: "latin1").hasPrefix("Âñå"))
        #expect(try read(Array("<p>Würde".utf8)) == "Würde")
        #expect(try read([0x3C, 0x70, 0x3E, 0xFC]) == "ü")
    }

    /// The text of the first paragraph.
    private func read(_ page: [UInt8], charset: String? = nil) throws -> String {
        let url = try WebURL("http://a.test/")
        return try HTMLDocument(unsafe page.span.bytes, url: url, charset: charset).css("p").first()
    }
}
