// Notifies systemd for a service with `Type=notify`. Source: sd_notify(3).
internal import Foundation
internal import Glibc

enum SystemdNotifier {
    /// Sends a state such as `READY=1`. Does nothing without `NOTIFY_SOCKET`.
    static func tell(_ state: String) {
        guard let place = ProcessInfo.processInfo.environment["NOTIFY_SOCKET"], let first = place.utf8.first
        else {
            return
        }
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        // A leading @ stands for the zero byte of an abstract socket name.
        let path = [first == UInt8(ascii: "@") ? 0 : first] + place.utf8.dropFirst()
        guard path.count < MemoryLayout.size(ofValue: address.sun_path) else { return }
        unsafe withUnsafeMutableBytes(of: &address.sun_path) { unsafe $0.copyBytes(from: path) }
        let length = MemoryLayout<sa_family_t>.size + path.count
        let descriptor = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { return }
        defer { close(descriptor) }
        let message = Array(state.utf8)
        // If this fails, systemd times out and reports that.
        unsafe withUnsafePointer(to: &address) { address in
            unsafe address.withMemoryRebound(to: sockaddr.self, capacity: 1) { address in
                _ = unsafe sendto(
                    descriptor, message, message.count, Int32(MSG_NOSIGNAL), address,
                    socklen_t(length))
            }
        }
    }
}
