"""Requests that submit a form."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any, Self
from urllib.parse import urlencode, urlsplit

from .request import Callback, Request

if TYPE_CHECKING:
    from parsel import Selector

    from .response import Response

FormData = Mapping[str, Any] | Iterable[tuple[str, Any]]


def _pairs(data: FormData | None) -> list[tuple[str, Any]]:
    return list(data.items() if isinstance(data, Mapping) else data or ())


class FormRequest(Request):
    """Posts `formdata`, or with `method="GET"` makes it the URL's query. A list repeats its field."""

    def __init__(
        self, url: str, callback: Callback | None = None, *, formdata: FormData | None = None, **options: Any
    ) -> None:
        fields = [(name, value) for name, value in _pairs(formdata) if value is not None]
        if formdata and not options.get("method"):
            options["method"] = "POST"
        super().__init__(url, callback, **options)
        if not formdata:
            return
        text = urlencode(fields, doseq=True, encoding=self.encoding, errors="xmlcharrefreplace")
        if self.method == "GET":
            self.link = urlsplit(self.link)._replace(query=text).geturl()
        else:
            self.body = text.encode()
            self.headers.setdefault("Content-Type", b"application/x-www-form-urlencoded")

    @classmethod
    def from_response(
        cls,
        response: Response,
        formname: str | None = None,
        formid: str | None = None,
        formnumber: int = 0,
        formdata: FormData | None = None,
        clickdata: Mapping[str, Any] | None = None,
        dont_click: bool = False,
        formxpath: str | None = None,
        formcss: str | None = None,
        **options: Any,
    ) -> Self:
        """Submits one of the page's forms with its own values, and those of `formdata` in their place.

        A value of None removes a field. It clicks the first submit button, or the one that has the attributes
        in `clickdata`.
        """
        form = _find_form(response, formname, formid, formnumber, formxpath, formcss)
        button = None if dont_click else _find_button(form, clickdata)
        clicked = button.attrib if button is not None else {}
        given = _pairs(formdata)
        replaced = {name for name, _ in given}
        fields = [field for field in _fields(form, button) if field[0] not in replaced] + given
        action = (clicked.get("formaction") or form.attrib.get("action", "")).strip()
        method = clicked.get("formmethod") or form.attrib.get("method", "")
        url = options.pop("url", None) or (response.urljoin(action) if action else response.url)
        options.setdefault("method", "POST" if method.upper() == "POST" else "GET")
        options.setdefault("encoding", response.encoding)
        request = cls(response.urljoin(url), formdata=fields, **options)
        # Frameworks check it against cross-site requests. Other origins do not learn the page's URL.
        if urlsplit(request.url)[:2] == urlsplit(response.url)[:2]:
            request.headers.setdefault("Referer", response.url.encode())
        return request


def _find_form(
    response: Response, name: str | None, id: str | None, number: int, xpath: str | None, css: str | None
) -> Selector:
    if name is not None:
        forms = response.xpath("//form[@name = $name]", name=name)
    elif id is not None:
        forms = response.xpath("//form[@id = $id]", id=id)
    elif xpath is not None or css is not None:
        found = response.xpath(xpath) if xpath is not None else response.css(css or "")
        forms = found.xpath("ancestor-or-self::form[1]")
    else:
        forms = response.xpath("(//form)[$position]", position=number + 1)
    if not forms:
        raise ValueError(f"{response.url} has no such form: {name or id or xpath or css or number!r}")
    return forms[0]


def _kind(control: Selector) -> str:
    tag: str = control.root.tag
    if tag not in ("input", "button"):
        return tag
    return control.attrib.get("type", "submit" if tag == "button" else "text").lower()


def _controls(form: Selector) -> list[Selector]:
    """The enabled controls of a form, also those outside it that name it."""
    controls = "[self::input or self::button or self::select or self::textarea]"
    enabled = "[not(@disabled or ancestor::fieldset[@disabled])]"
    path = f"(.//*[not(@form)] | //*[@form = $id][$id != '']){controls}{enabled}"
    return list(form.xpath(path, id=form.attrib.get("id", "")))


def _find_button(form: Selector, attributes: Mapping[str, Any] | None) -> Selector | None:
    buttons = [control for control in _controls(form) if _kind(control) in ("submit", "image")]
    if not attributes:
        return buttons[0] if buttons else None
    for number, button in enumerate(buttons):
        own = {**button.attrib, "nr": str(number)}
        if all(own.get(name) == str(value) for name, value in attributes.items()):
            return button
    raise ValueError(f"the form has no submit button with {dict(attributes)!r}")


def _fields(form: Selector, button: Selector | None) -> Iterator[tuple[str, str]]:
    """The entries that a browser submits (HTML Standard, "constructing the entry list"), without files."""
    for control in _controls(form):
        name, kind, value = control.attrib.get("name"), _kind(control), control.attrib.get("value")
        if not name or kind in ("reset", "button", "file"):
            continue
        if kind in ("submit", "image") and (button is None or control.root is not button.root):
            continue
        if kind == "image":
            yield from ((f"{name}.x", "0"), (f"{name}.y", "0"))
        elif kind in ("checkbox", "radio"):
            if "checked" in control.attrib:
                yield name, "on" if value is None else value
        elif kind == "select":
            yield from ((name, option) for option in _selected(control))
        elif kind == "textarea":
            yield name, control.xpath("string()").get("").removeprefix("\r").removeprefix("\n")
        else:
            yield name, value or ""


def _selected(select: Selector) -> list[str]:
    options = list(select.xpath(".//option[@selected]"))
    if "multiple" not in select.attrib:
        options = options[-1:] or list(select.xpath(".//option[not(@disabled)]"))[:1]
    enabled = (option for option in options if "disabled" not in option.attrib)
    return [option.attrib.get("value", option.xpath("normalize-space()").get("")) for option in enabled]
