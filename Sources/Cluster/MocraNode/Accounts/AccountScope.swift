import MocraEngine

/// The accounts whose data an API key may see and change.
struct AccountScope: Sendable, Equatable {
    static let all = AccountScope(names: nil)

    /// Sorted. Nil for an unbound key, which has all accounts and the node-wide routes.
    let names: [String]?

    var isBound: Bool { names != nil }

    func includes(_ account: String) -> Bool { names?.contains(account) ?? true }

    /// The account that a request acts as. A key with one account need not name it. Nil if an unbound key
    /// names none.
    ///
    /// Errors: 400 if a key with several accounts names none, and 403 for an account that is not the key's.
    func resolve(_ requested: String?) throws(APIError) -> String? {
        guard requested?.unicodeScalars.count ?? 0 <= APIBody.textMax else {
            throw APIError(400, "account", "account: accepted: at most \(APIBody.textMax) characters")
        }
        guard let names else { return requested }
        let hint = "the key's accounts: \(names.joined(separator: ", "))"
        guard let requested else {
            if names.count == 1 { return names[0] }
            throw APIError(400, "account", "account is required", hint: hint)
        }
        // Returns the name as the API key spells it, since strings with different bytes can compare as equal.
        guard let name = names.first(where: { $0 == requested }) else {
            throw APIError(403, "key_account", "the API key is not bound to this account", hint: hint)
        }
        return name
    }
}

extension APIRoute.Parameter {
    static let account = Self(
        "account", .text(APIBody.textMax), "The account to act as. The default is a bound key's only account."
    )
}

/// Prefixes an idempotency key with its account, so that equal keys of different accounts do not collide.
private func scopedIdempotencyKey(_ key: String?, account: String) -> String? {
    key.map { account.isEmpty ? $0 : "account \(account.utf8.count):\(account) \($0)" }
}

extension RunRecord {
    var scopedKey: String? { scopedIdempotencyKey(idempotencyKey, account: account) }
}

extension RunOrder {
    var scopedKey: String? { scopedIdempotencyKey(idempotencyKey, account: account) }
}
