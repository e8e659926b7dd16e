// Dead letters as a stream of bytes: JSON Lines for people, MessagePack for programs, and the way back.
// Must not know files and sockets: bytes come and go in pieces.

package import MocraFastPath

/// Cuts a stream into its records, whichever way it is cut into pieces.
///
/// A stream that begins with a MessagePack map is one of those, one behind the other; any other is taken for
/// lines of JSON. Empty lines are passed over, but counted.
package struct DeadLetterStream: Sendable {
    package enum Piece: Sendable, Equatable {
        /// The record's bytes.
        case record([UInt8])
        /// What stands there is none; for a person.
        case fault(String)
    }

    /// A record, or what stands in its place.
    package struct Numbered: Sendable, Equatable {
        /// The line, or the number of the record, from 1.
        package var number: Int
        package var piece: Piece
    }

    /// Units: bytes of one record.
    package let recordBytesMax: Int
    private var buffer: [UInt8] = []
    private var number = 0
    private var codec: EnvelopeCodec?
    /// In a line that is too long, up to its end.
    private var isPassingOver = false
    /// MessagePack has no ends of lines to begin again at: behind damage nothing can be read.
    private var isLost = false
    /// A MessagePack record is not looked for again before so many bytes are there.
    private var bytesWanted = 0

    package init(recordBytesMax: Int = 64 << 20) {
        self.recordBytesMax = recordBytesMax
    }

    /// The records that are complete with these bytes.
    package mutating func feed(_ bytes: [UInt8]) -> [Numbered] {
        guard !isLost else { return [] }
        buffer += bytes
        if codec == nil, !buffer.isEmpty {
            codec = EnvelopeCodec(of: buffer.span) == .messagePack ? .messagePack : .json
        }
        switch codec {
        case nil: return []
        case .json: return lines()
        case .messagePack: return maps(atEnd: false)
        }
    }

    /// The last record, where nothing ends it.
    package mutating func finish() -> [Numbered] {
        guard !isLost, !buffer.isEmpty else { return [] }
        if codec == .messagePack { return maps(atEnd: true) }
        buffer.append(UInt8(ascii: "\n"))
        return lines()
    }

    private mutating func lines() -> [Numbered] {
        var found: [Numbered] = []
        var start = 0
        // What was looked at before has no end of a line.
        var index = bytesWanted
        while index < buffer.count {
            defer { index += 1 }
            guard buffer[index] == UInt8(ascii: "\n") else { continue }
            let line = buffer[start..<index]
            start = index + 1
            number += 1
            if isPassingOver || line.count > recordBytesMax {
                isPassingOver = false
                found.append(Numbered(number: number, piece: .fault(tooLong)))
            } else if !line.allSatisfy({ [0x20, 0x09, 0x0d].contains($0) }) {
                found.append(Numbered(number: number, piece: .record(Array(line))))
            }
        }
        buffer.removeFirst(start)
        if isPassingOver || buffer.count > recordBytesMax {
            isPassingOver = true
            buffer.removeAll()
        }
        bytesWanted = buffer.count
        return found
    }

    private mutating func maps(atEnd: Bool) -> [Numbered] {
        var found: [Numbered] = []
        var start = 0
        while start < buffer.count, !isLost {
            // Not again for each piece of a long record: only when it has doubled.
            guard atEnd || buffer.count - start >= bytesWanted else { break }
            var reader = MessagePackReader(buffer.span.extracting(start..<buffer.count))
            do throws(MessagePackError) {
                guard try reader.peek() == .map else { throw MessagePackError(.reserved, at: 0) }
                try reader.skip()
                let end = start + reader.offset
                number += 1
                found.append(Numbered(number: number, piece: .record(Array(buffer[start..<end]))))
                (start, bytesWanted) = (end, 0)
            } catch {
                let isOpen = error.kind == .truncated && !atEnd && buffer.count - start <= recordBytesMax
                if isOpen {
                    bytesWanted = 2 * (buffer.count - start)
                    break
                }
                number += 1
                let why =
                    buffer.count - start > recordBytesMax ? tooLong : "not a MessagePack map: \(error)"
                let rest = "\(why); the next record cannot be located, so the rest was not read"
                found.append(Numbered(number: number, piece: .fault(rest)))
                isLost = true
            }
        }
        buffer.removeFirst(isLost ? buffer.count : start)
        return found
    }

    private var tooLong: String { "it is longer than \(recordBytesMax) bytes" }
}

extension DeadLetter {
    /// The letter as one record of a stream, its message whole whatever its size; a line ends with its end.
    package func record(_ codec: EnvelopeCodec) -> [UInt8] {
        var carrier = carrier
        carrier.payload = .inline(message.encoded(codec))
        var bytes = carrier.encoded(codec)
        if codec == .json { bytes.append(UInt8(ascii: "\n")) }
        return bytes
    }

    /// The letter that fills `record`.
    ///
    /// Errors: `EnvelopeError`, for anything that is no dead letter.
    package init(record: [UInt8], limits: EnvelopeLimits = EnvelopeLimits()) throws(EnvelopeError) {
        let carrier = try Envelope(record.span)
        let message = try carrier.message(as: DeadLetterMessage.self, limits: limits)
        self.init(carrier: carrier, message: message)
    }
}
