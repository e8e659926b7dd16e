import Foundation
import Testing

@testable import MocraSupport

struct CallbackSlotTests {
    @Test("repeated calls through a callback slot do not deepen the stack")
    func aCallNeedsNoMoreStackThanTheFirst() {
        let slot = CallbackSlot<@Sendable () -> Int>()
        #expect(slot.callback == nil)
        slot.callback = { Thread.callStackReturnAddresses.count }
        let depths = (0..<20).compactMap { _ in slot.callback?() }
        #expect(depths.count == 20)
        #expect(Set(depths).count == 1)
    }
}
