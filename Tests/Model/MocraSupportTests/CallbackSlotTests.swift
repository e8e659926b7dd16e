import Foundation
import Testing

@testable import MocraSupport

struct CallbackSlotTests {
    @Test("reading a stored callback many times does not wrap it in ever more stack frames")
    func aCallNeedsNoMoreStackThanTheFirst() {
        let slot = CallbackSlot<@Sendable () -> Int>()
        #expect(slot.callback == nil)
        slot.callback = { Thread.callStackReturnAddresses.count }
        let depths = (0..<20).compactMap { _ in slot.callback?() }
        #expect(depths.count == 20)
        #expect(Set(depths).count == 1)
    }
}
