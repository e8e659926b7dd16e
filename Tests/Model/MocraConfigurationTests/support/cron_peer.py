"""croniter as a peer of our cron expressions.

  cron_peer.py < LINES

Reads lines "ZONE SECOND EXPRESSION", the second since 1970. Writes for each the next three times after it and
the last one before it, as seconds; "refused" where croniter does not take the expression, and "none" where it
finds no time.
"""
import datetime
import sys
import zoneinfo

from croniter import CroniterBadCronError, CroniterBadDateError, croniter

# One of our fields more than five means seconds in front; croniter has them at the end unless told.
OPTIONS = {"second_at_beginning": True, "ret_type": float, "max_years_between_matches": 120}


def times(zone, second, expression):
    start = datetime.datetime.fromtimestamp(second, zoneinfo.ZoneInfo(zone))
    following = croniter(expression, start, **OPTIONS)
    found = [int(following.get_next()) for _ in range(3)]
    return found + [int(croniter(expression, start, **OPTIONS).get_prev())]


def main():
    for line in sys.stdin:
        zone, second, expression = line.rstrip("\n").split(" ", 2)
        try:
            print(*times(zone, int(second), expression))
        except CroniterBadDateError:
            print("none")
        except CroniterBadCronError as error:
            print("refused", error)


main()
