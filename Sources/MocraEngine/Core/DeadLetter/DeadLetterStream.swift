package import MocraFastPath

/// Splits an exported stream of dead letters into records, whatever its chunk boundaries.
///
/// A stream that starts with a MessagePack map is a sequence of such maps. Any other is read as JSON Lines.
/// Blank lines are skipped, but count towards line numbers.
package struct DeadLetterStream: Sendable {
    package enum Piece: Sendable, Equatable {
        /// The record's bytes.
        case record([UInt8])
        /// An invalid record, with a message for the user.
        case fault(String)
    }

    /// A record or an error, with its position.
    package struct Numbered: Sendable, Equatable {
        /// The line, or the number of the record, from 1.
        package var number: Int
        package var piece: Piece
    }

    /// The largest record. Units: bytes.
    package let recordBytesMax: Int
    private var buffer: [UInt8] = []
    private var number = 0
    private var codec: EnvelopeCodec?
    /// Whether an oversized line is being skipped.
    private var isPassingOver = false
    /// Set after invalid MessagePack, which has no delimiter to resynchronize on.
    private var isLost = false
    /// For MessagePack, the buffer size at which to retry parsing. For JSON, the bytes already scanned.
    private var bytesWanted = 0

    package init(recordBytesMax: Int = 64 << 20) {
        self.recordBytesMax = recordBytesMax
    }

    /// Adds a chunk, and returns the records that it completes.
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

    /// Ends the stream, and returns the records that are still buffered.
    package mutating func finish() -> [Numbered] {
        guard !isLost, !buffer.isEmpty else { return [] }
        if codec == .messagePack { return maps(atEnd: true) }
        buffer.append(UInt8(ascii: "\n"))
        return lines()
    }

    private mutating func lines() -> [Numbered] {
        var found: [Numbered] = []
        var start = 0
        // The bytes before this have no line feed.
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
            // Reparsing a long record only when the buffer has doubled avoids quadratic time.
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
    /// Encodes the dead letter as a stream record, with its message inline. JSON ends with a line feed.
    package func record(_ codec: EnvelopeCodec) -> [UInt8] {
        var carrier = carrier
        carrier.payload = .inline(message.encoded(codec))
        var bytes = carrier.encoded(codec)
        if codec == .json { bytes.append(UInt8(ascii: "\n")) }
        return bytes
    }

    /// Decodes a stream record.
    ///
    /// Errors: `EnvelopeError` unless it is a valid dead letter.
    package init(record: [UInt8], limits: EnvelopeLimits = EnvelopeLimits()) throws(EnvelopeError) {
        let carrier = try Envelope(record.span)
        let message = try carrier.message(as: DeadLetterMessage.self, limits: limits)
        self.init(carrier: carrier, message: message)
    }
}
