from mocra_crawler import FormRequest, Request, Spider


class Login(Spider):
    """A form with a token, a redirect that sets the session, and pages that need it."""

    name = "login"

    async def start(self):
        yield Request(f"{self.site}/login", cookies={"consent": "yes"})

    def parse(self, response):
        credentials = {"user": "zoë", "password": "a&b=c"}
        return FormRequest.from_response(response, formdata=credentials, callback=self.account)

    def account(self, response):
        yield {"greeting": response.css("h1::text").get(), "via": response.meta["redirect_urls"]}
        yield from response.follow_all(css="a", callback=self.order)

    def order(self, response):
        return {"order": response.css("h1::text").get(), "type": response.headers["Content-Type"].decode()}
