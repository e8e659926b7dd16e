// Lists a process's open descriptors, threads and sockets.
import Foundation
public import Glibc

/// The numbers of this process's open descriptors.
public func openDescriptors() throws -> [Int32] {
    try FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd").compactMap(Int32.init)
}

/// The sorted link targets of this process's open descriptors, such as `socket:[123]` or a path.
public func openFiles() throws -> [String] {
    try openDescriptors().compactMap { descriptor in
        do {
            return try FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/fd/\(descriptor)")
        } catch {
            // The descriptor was closed after the listing, as the listing's own always is.
            return nil
        }
    }.sorted()
}

/// The names of this process's threads, sorted.
public func threadNames() throws -> [String] {
    try FileManager.default.contentsOfDirectory(atPath: "/proc/self/task").compactMap { identifier in
        do {
            return try readText("/proc/self/task/\(identifier)/comm").trimmingCharacters(in: .newlines)
        } catch {
            // The thread ended after the listing.
            return nil
        }
    }.sorted()
}

/// The number of a process's threads.
public func threadCount(of pid: Int32 = getpid()) throws -> Int {
    try FileManager.default.contentsOfDirectory(atPath: "/proc/\(pid)/task").count
}

/// The number of a process's open descriptors.
public func descriptorCount(of pid: Int32 = getpid()) throws -> Int {
    try FileManager.default.contentsOfDirectory(atPath: "/proc/\(pid)/fd").count
}

/// The number of this process's TCP sockets that are connected to a port on an IPv4 address. Unlike a count
/// of all descriptors, it is unaffected by concurrent tests.
public func connectionCount(toPort port: UInt16) throws -> Int {
    try openDescriptors().count { descriptor in
        var address = sockaddr_in()
        var length = socklen_t(MemoryLayout<sockaddr_in>.size)
        let result = unsafe withUnsafeMutablePointer(to: &address) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                unsafe getpeername(descriptor, $0, &length)
            }
        }
        return result == 0 && address.sin_family == UInt16(AF_INET) && address.sin_port == port.bigEndian
    }
}
