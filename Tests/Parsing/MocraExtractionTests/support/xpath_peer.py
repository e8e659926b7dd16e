"""libxml2, through lxml, as the referee of our XPath evaluator.

  xpath_peer.py < LINES

Each line is a JSON list: an XML document, then expressions. The answer is a line with a JSON list of each
expression's results, or null if the document is not well-formed. Expression N starts from element N, counted
round the document.
"""
import json
import sys

from lxml import etree


def describe(found, numbers):
    if not isinstance(found, str):
        return f"<{numbers[found]}>"
    return f"@{numbers[found.getparent()]}={found}" if found.is_attribute else str(found)


def answer(document, expressions):
    try:
        elements = list(etree.fromstring(document.encode()).iter())
    except etree.XMLSyntaxError:
        return None
    numbers = {element: number for number, element in enumerate(elements)}
    answers = []
    for number, expression in enumerate(expressions):
        found = elements[number % len(elements)].xpath(expression, namespaces={"n": "urn:n"})
        answers.append([describe(one, numbers) for one in found] if isinstance(found, list) else [found])
    return answers


for line in sys.stdin:
    first, *rest = json.loads(line)
    print(json.dumps(answer(first, rest)))
