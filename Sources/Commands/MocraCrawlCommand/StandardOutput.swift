internal import Glibc

/// Unbuffered writes to standard output.
package enum StandardOutput {
    package static func write(_ bytes: [UInt8]) throws(ExitError) {
        var position = 0
        while position < bytes.count {
            let written = unsafe bytes.withUnsafeBytes { memory in
                unsafe Glibc.write(STDOUT_FILENO, memory.baseAddress! + position, bytes.count - position)
            }
            if written >= 0 {
                position += written
            } else if errno != EINTR {
                // The reader has closed the pipe, as `head` does, which needs no message.
                if errno == EPIPE { throw ExitError(ExitError.failed) }
                let code = errno == ENOSPC ? ExitError.disk : ExitError.failed
                throw ExitError(code, unsafe "standard output: \(String(cString: strerror(errno)))")
            }
        }
    }
}
