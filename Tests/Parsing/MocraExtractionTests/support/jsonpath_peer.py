"""jsonpath-rfc9535 as a second opinion on what JSONPath queries find.

  jsonpath_peer.py < LINES

Reads lines {"document": VALUE, "queries": [TEXT, …]}. Writes for each an array with the paths of what each
query finds, null for one that is refused, and ["unknown"] where the library fails.
"""
import json
import sys

import jsonpath_rfc9535 as jsonpath


def find(query, document):
    """The paths of what the query finds; None when it is no query."""
    try:
        return [node.path() for node in jsonpath.find(query, document)]
    except jsonpath.JSONPathError:
        return None
    except (AttributeError, TypeError):
        # A fault of its own: length() of a number.
        return ["unknown"]


def main():
    for line in sys.stdin:
        case = json.loads(line)
        print(json.dumps([find(query, case["document"]) for query in case["queries"]]))


main()
