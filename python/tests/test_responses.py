import pytest
from mocra_crawler import FormRequest, Headers, JsonRequest, Request, Response
from mocra_crawler.testing import page

URL = "https://shop.example/teas/green"


@pytest.mark.parametrize(
    ("kind", "body"),
    [
        ("text/html; charset=windows-1252", "<p>thé".encode("cp1252")),
        ("text/html", "<meta charset=iso-8859-1><p>thé".encode("latin-1")),
        ("text/html; charset=iso-8859-1", "<p>thé".encode("utf-8-sig")),
        ("text/html", "<p>thé".encode("utf-16")),
        ("text/html", "<p>thé</p>".encode("cp1252")),
        ("", "<p>thé".encode()),
        ("application/rss+xml", "<?xml version='1.0' encoding='latin1'?><p>thé</p>".encode("latin-1")),
    ],
)
def test_text_is_decoded(kind, body):
    assert Response(URL, headers={"Content-Type": kind}, body=body).css("p::text").get() == "thé"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "cp1252"])
def test_json(encoding):
    response = Response(URL, body='{"teas": [{"name": "thé"}]}'.encode(encoding))
    assert response.jmespath("teas[0].name").get() == "thé"


def test_xml_keeps_elements_that_html_would_close():
    response = page(URL, b"<rss><link>here</link></rss>", headers={"Content-Type": "text/xml"})
    assert response.xpath("//link/text()").get() == "here"


def test_headers_ignore_case_and_keep_repeats():
    headers = Headers([("set-cookie", "a=1"), (b"SET-COOKIE", "b=2"), ("Accept", None)])
    assert headers["Set-Cookie"] == b"b=2" and headers.getlist("set-cookie") == [b"a=1", b"b=2"]
    assert "accept" not in headers


def test_links():
    html = "<base href=/all/><a href=' a\n'></a><a></a><a href=mailto:a@b.example></a><a href=//b.example/>"
    response = page(URL, html)
    assert [request.url for request in response.follow_all(css="a")] == [
        "https://shop.example/all/a",
        "https://b.example/",
    ]
    assert response.follow(response.css("a::attr(href)")[0]).url == "https://shop.example/all/a"
    with pytest.raises(ValueError, match="no link"):
        response.follow(response.css("b::attr(href)").get())
    with pytest.raises(TypeError, match="follow_all"):
        response.follow(response.css("a"))
    with pytest.raises(ValueError, match="response.follow"):
        Request("/relative")


def test_a_link_s_query_has_the_page_s_encoding():
    response = page(URL, b"", headers={"Content-Type": "text/html; charset=windows-1251"})
    assert response.follow("/?q=чай").url == "https://shop.example/?q=%F7%E0%E9"


def test_replace_keeps_the_rest_and_shares_nothing():
    request = JsonRequest(URL, data={"b": 1, "a": 2}, meta={"page": 1})
    other = request.replace(priority=3)
    other.meta["page"] = 2
    assert (other.method, other.body, other.priority) == ("POST", b'{"a": 2, "b": 1}', 3)
    assert other.headers["Content-Type"] == b"application/json" and request.meta == {"page": 1}


def test_form_data():
    assert FormRequest(URL, formdata={"q": ["a b", "é&"], "n": 1}).body == b"q=a+b&q=%C3%A9%26&n=1"
    assert FormRequest(URL + "?old=1", formdata={"q": "a"}, method="get").url == URL + "?q=a"


FORMS = """
<form action=/search><input name=q value=tea></form>
<form id=order method=post action=https://pay.example/>
  <input name=a value=1><input name=off disabled><input type=file name=f><input name=removed>
  <fieldset disabled><input name=locked></fieldset>
  <input type=radio name=r value=x><input type=radio name=r value=y checked>
  <select name=s><option disabled>-<option> one </select>
  <select name=m multiple><option selected value=1><option value=2><option selected value=3></select>
  <textarea name=t>\ntext</textarea>
  <button type=button name=no></button><button name=buy value=1></button>
  <input type=submit name=save value=2 formaction=/save>
</form><input form=order name=outside value=o>
"""


def test_forms_are_submitted_as_a_browser_would():
    response = page(URL, FORMS)
    assert FormRequest.from_response(response).url == "https://shop.example/search?q=tea"
    order = FormRequest.from_response(response, formid="order", formdata={"a": "2", "removed": None})
    assert order.body == b"r=y&s=one&m=1&m=3&t=text&buy=1&outside=o&a=2"
    assert order.url == "https://pay.example/" and "Referer" not in order.headers
    saved = FormRequest.from_response(response, formcss="textarea", clickdata={"name": "save"})
    assert saved.url == "https://shop.example/save" and b"save=2" in saved.body and b"buy" not in saved.body
    assert saved.headers["Referer"] == URL.encode()
    with pytest.raises(ValueError, match="no such form"):
        FormRequest.from_response(response, formnumber=2)


def test_a_detected_encoding_yields_to_a_declared_one():
    assert Response(URL, body="чай".encode("cp1251"), encoding="windows-1251").text == "чай"
    declared = {"Content-Type": "text/html; charset=koi8-r"}
    assert Response(URL, headers=declared, body="чай".encode("koi8-r"), encoding="windows-1251").text == "чай"


def test_a_query_is_sent_in_the_request_s_encoding():
    assert Request(f"{URL}/茶?q=茶", encoding="gbk").url == f"{URL}/茶?q=%B2%E8"
    assert page(URL).follow("?q=茶", encoding="gbk").url == f"{URL}?q=%B2%E8"


def test_a_json_request_has_its_type_without_data():
    request = JsonRequest(URL, method="POST", cookies=[{"name": "a", "value": "b"}])
    assert request.headers["Content-Type"] == b"application/json" and request.cookies == {"a": "b"}
    assert request.replace(data={"page": 2}).body == b'{"page": 2}'
