import COpenSSL
import Foundation
import MocraEngine

/// When the first of the certificates in a configured file expires.
package struct CertificateExpiry: Sendable, Equatable {
    private static let warningDays: Int64 = 30

    /// The configuration key that names the file, such as `raft.tls_ca`.
    package let key: String
    /// Seconds since 1970.
    package let time: Int64

    /// Reads a PEM file, or a directory of them. Nil without a path or a certificate.
    package init?(_ key: String, path: String?) {
        guard let path else { return nil }
        let names = try? FileManager.default.contentsOfDirectory(atPath: path)
        let files = names?.map { "\(path)/\($0)" } ?? [path]
        guard let time = files.flatMap(Self.times).min() else { return nil }
        (self.key, self.time) = (key, time)
    }

    var secondsLeft: Int64 { time - WallClockInstant.now().milliseconds / 1_000 }

    /// Nil while at least 30 days are left.
    package func warning(remedy: String) -> String? {
        let left = secondsLeft
        guard left < Self.warningDays * 86_400 else { return nil }
        return
            left > 0
            ? "\(key) expires in \(HumanText.count(Int((left - 1) / 86_400), "day")): \(remedy)"
            : "\(key) has expired: \(remedy)"
    }

    private static func times(in path: String) -> [Int64] {
        let (input, epoch) = unsafe (BIO_new_file(path, "r"), ASN1_TIME_set(nil, 0))
        defer {
            unsafe BIO_free(input)
            unsafe ASN1_TIME_free(epoch)
            // The end of the file is reported as an error.
            ERR_clear_error()
        }
        guard unsafe input != nil && epoch != nil else { return [] }
        var times: [Int64] = []
        while let certificate = unsafe PEM_read_bio_X509_AUX(input, nil, { _, _, _, _ in -1 }, nil) {
            defer { unsafe X509_free(certificate) }
            var (days, seconds): (Int32, Int32) = (0, 0)
            if unsafe ASN1_TIME_diff(&days, &seconds, epoch, X509_get0_notAfter(certificate)) == 1 {
                times.append(Int64(days) * 86_400 + Int64(seconds))
            }
        }
        return times
    }
}
