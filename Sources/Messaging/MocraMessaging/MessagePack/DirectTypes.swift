import Synchronization

/// Remembers which types conform to `MessagePackCodable`, since a cast costs as much as several fields.
///
/// Each slot is written once, and lasts as long as the process, like the metadata of its type.
@safe
enum DirectTypes {
    private struct Entry {
        let type: Any.Type
        let direct: (any MessagePackCodable.Type)?
    }

    private typealias Slot = Atomic<UnsafeMutablePointer<Entry>?>

    private static var slotCount: Int { 1_024 }

    private nonisolated(unsafe) static let slots = unsafe makeSlots()

    private static func makeSlots() -> UnsafeMutablePointer<Slot> {
        let slots = UnsafeMutablePointer<Slot>.allocate(capacity: slotCount)
        for index in 0..<slotCount { unsafe (slots + index).initialize(to: Slot(nil)) }
        return unsafe slots
    }

    static func find(_ type: Any.Type) -> (any MessagePackCodable.Type)? {
        let start = Int(bitPattern: ObjectIdentifier(type)) >> 3
        for step in 0..<8 {
            let index = (start &+ step) & (slotCount - 1)
            guard let entry = unsafe slots[index].load(ordering: .acquiring) else {
                return add(type, at: index)
            }
            if unsafe entry.pointee.type == type { return unsafe entry.pointee.direct }
        }
        return type as? any MessagePackCodable.Type
    }

    @inline(never)
    private static func add(_ type: Any.Type, at index: Int) -> (any MessagePackCodable.Type)? {
        let direct = type as? any MessagePackCodable.Type
        let entry = UnsafeMutablePointer<Entry>.allocate(capacity: 1)
        unsafe entry.initialize(to: Entry(type: type, direct: direct))
        if unsafe !slots[index].compareExchange(expected: nil, desired: entry, ordering: .releasing).exchanged
        {
            unsafe entry.deallocate()
        }
        return direct
    }
}
