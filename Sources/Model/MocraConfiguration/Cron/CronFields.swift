/// A cron expression's fields as bit sets. Times are local, in seconds since 1970-01-01T00:00:00.
struct CronFields: Equatable {
    /// Bits 0 to 59.
    var seconds: UInt64 = 1
    /// Bits 0 to 59.
    var minutes: UInt64 = 0
    /// Bits 0 to 23.
    var hours: UInt64 = 0
    var days = CronDays()
    /// Bits 1 to 12.
    var months: UInt64 = 0

    /// The Gregorian calendar repeats every 400 years, including weekdays: 146,097 days are 20,871 weeks.
    private static let cycleMonths = 400 * 12
    private static let daySeconds: Int64 = 86_400

    /// Whether every hour matches.
    var isEveryHour: Bool { hours == 1 << 24 - 1 }

    /// The first time that matches, not before `time`; nil when none ever does. Complexity: O(months until
    /// then), some nanoseconds each.
    func next(from time: Int64) -> Int64? {
        let (day, second) = Self.split(time)
        let first = CivilDate(daysSince1970: day)
        var (year, month) = (first.year, first.month)
        for step in 0...Self.cycleMonths {
            if months >> UInt64(month) & 1 == 1 {
                let firstDay = CivilDate(year: year, month: month, day: 1).daysSince1970
                var left = days.mask(year: year, month: month, firstDay: firstDay)
                if step == 0 { left &= ~0 << UInt32(first.day) }
                while left != 0 {
                    let number = left.trailingZeroBitCount
                    let isFirst = step == 0 && number == first.day
                    if let found = nextSecond(from: isFirst ? second : 0) {
                        return (firstDay + Int64(number) - 1) * Self.daySeconds + Int64(found)
                    }
                    left &= left - 1
                }
            }
            (year, month) = month == 12 ? (year + 1, 1) : (year, month + 1)
        }
        return nil
    }

    /// The last time that matches, not after `time`; nil when none ever does. Complexity: as `next`.
    func previous(upTo time: Int64) -> Int64? {
        let (day, second) = Self.split(time)
        let last = CivilDate(daysSince1970: day)
        var (year, month) = (last.year, last.month)
        for step in 0...Self.cycleMonths {
            if months >> UInt64(month) & 1 == 1 {
                let firstDay = CivilDate(year: year, month: month, day: 1).daysSince1970
                var left = days.mask(year: year, month: month, firstDay: firstDay)
                if step == 0 { left &= ~(~1 << UInt32(last.day)) }
                while left != 0 {
                    let number = 31 - left.leadingZeroBitCount
                    let isLast = step == 0 && number == last.day
                    if let found = previousSecond(upTo: isLast ? second : Int(Self.daySeconds) - 1) {
                        return (firstDay + Int64(number) - 1) * Self.daySeconds + Int64(found)
                    }
                    left &= ~(1 << UInt32(number))
                }
            }
            (year, month) = month == 1 ? (year - 1, 12) : (year, month - 1)
        }
        return nil
    }

    // MARK: The time of the day

    private func nextSecond(from second: Int) -> Int? {
        let (hour, minute) = (second / 3_600, second / 60 % 60)
        if hours >> UInt64(hour) & 1 == 1 {
            if minutes >> UInt64(minute) & 1 == 1, let found = Self.bit(seconds, from: second % 60) {
                return hour * 3_600 + minute * 60 + found
            }
            if let found = Self.bit(minutes, from: minute + 1) {
                return hour * 3_600 + found * 60 + seconds.trailingZeroBitCount
            }
        }
        return Self.bit(hours, from: hour + 1).map {
            $0 * 3_600 + minutes.trailingZeroBitCount * 60 + seconds.trailingZeroBitCount
        }
    }

    private func previousSecond(upTo second: Int) -> Int? {
        let (hour, minute) = (second / 3_600, second / 60 % 60)
        if hours >> UInt64(hour) & 1 == 1 {
            if minutes >> UInt64(minute) & 1 == 1, let found = Self.bit(seconds, upTo: second % 60) {
                return hour * 3_600 + minute * 60 + found
            }
            if let found = Self.bit(minutes, upTo: minute - 1) {
                return hour * 3_600 + found * 60 + 63 - seconds.leadingZeroBitCount
            }
        }
        return Self.bit(hours, upTo: hour - 1).map {
            $0 * 3_600 + (63 - minutes.leadingZeroBitCount) * 60 + 63 - seconds.leadingZeroBitCount
        }
    }

    /// The lowest bit that is set from `place` on. `place` is below 64.
    private static func bit(_ bits: UInt64, from place: Int) -> Int? {
        let left = bits & ~0 << UInt64(place)
        return left == 0 ? nil : left.trailingZeroBitCount
    }

    /// The highest bit that is set up to `place`, which may be -1.
    private static func bit(_ bits: UInt64, upTo place: Int) -> Int? {
        guard place >= 0 else { return nil }
        let left = bits & ~(~1 << UInt64(place))
        return left == 0 ? nil : 63 - left.leadingZeroBitCount
    }

    private static func split(_ time: Int64) -> (day: Int64, second: Int) {
        let second = (time % daySeconds + daySeconds) % daySeconds
        return ((time - second) / daySeconds, Int(second))
    }
}

/// The day-of-month and weekday fields, which together select a month's days.
struct CronDays: Equatable {
    /// Days of the month, bits 1 to 31.
    var days: UInt32 = 0
    /// Days before the last one of the month, bits 0 to 30.
    var daysBeforeLast: UInt32 = 0
    /// Days given as `15W`, bits 1 to 31.
    var nearest: UInt32 = 0
    /// The month's last working day.
    var isLastWorkingDay = false
    /// Weekdays, bits 0 (Sunday) to 6.
    var weekdays: UInt8 = 0
    /// Weekdays given as `FRI#2`: bit 7 × (occurrence − 1) + weekday.
    var numbered: UInt64 = 0
    /// Weekdays given as `FRIL`, with the same bits as `weekdays`.
    var last: UInt8 = 0

    private static let everyDay: UInt32 = ~1
    private static let everyWeekday: UInt8 = 0x7F

    /// Whether the day-of-month field is restricted.
    private var namesDays: Bool { days != Self.everyDay }
    private var namesWeekdays: Bool { weekdays != Self.everyWeekday }

    /// The month's matching days, as bits 1 to 31. `firstDay` is its first day, counted from 1970.
    ///
    /// If both fields are restricted, a day may match either, as in crontab(5).
    func mask(year: Int64, month: Int, firstDay: Int64) -> UInt32 {
        let length = Self.length(year: year, month: month)
        let all = ~(~1 << UInt32(length)) & Self.everyDay
        // 1970-01-01 was a Thursday.
        let firstWeekday = Int(((firstDay + 4) % 7 + 7) % 7)
        switch (namesDays, namesWeekdays) {
        case (false, false): return all
        case (true, false): return byDay(length, firstWeekday) & all
        case (false, true): return byWeekday(length, firstWeekday) & all
        case (true, true): return (byDay(length, firstWeekday) | byWeekday(length, firstWeekday)) & all
        }
    }

    private func byDay(_ length: Int, _ firstWeekday: Int) -> UInt32 {
        var found = days
        for before in 0..<length where daysBeforeLast >> UInt32(before) & 1 == 1 {
            found |= 1 << UInt32(length - before)
        }
        if nearest != 0 {
            for day in 1...length where nearest >> UInt32(day) & 1 == 1 {
                found |= 1 << UInt32(Self.workingDay(near: day, length, firstWeekday))
            }
        }
        if isLastWorkingDay { found |= 1 << UInt32(Self.workingDay(near: length, length, firstWeekday)) }
        return found
    }

    private func byWeekday(_ length: Int, _ firstWeekday: Int) -> UInt32 {
        var found: UInt32 = 0
        for weekday in 0..<7 {
            let first = 1 + (weekday - firstWeekday + 7) % 7
            let bit = UInt8(1) << UInt8(weekday)
            for (number, day) in stride(from: first, through: length, by: 7).enumerated() {
                let isLast = day + 7 > length && last & bit != 0
                let isNumbered = numbered >> UInt64(7 * number + weekday) & 1 == 1
                if weekdays & bit != 0 || isNumbered || isLast { found |= 1 << UInt32(day) }
            }
        }
        return found
    }

    /// The working day nearest to a day, in the same month.
    private static func workingDay(near day: Int, _ length: Int, _ firstWeekday: Int) -> Int {
        switch (firstWeekday + day - 1) % 7 {
        case 6: day > 1 ? day - 1 : day + 2
        case 0: day < length ? day + 1 : day - 2
        default: day
        }
    }

    private static func length(year: Int64, month: Int) -> Int {
        switch month {
        case 2: year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) ? 29 : 28
        case 4, 6, 9, 11: 30
        default: 31
        }
    }
}
