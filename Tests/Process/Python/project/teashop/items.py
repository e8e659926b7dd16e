from decimal import Decimal

from itemloaders.processors import Identity, MapCompose, TakeFirst
from scrapy import Field, Item
from scrapy.loader import ItemLoader


class Tea(Item):
    name = Field()
    price = Field(serializer=lambda price: f"€{price}")
    tags = Field()
    stock = Field()
    source = Field()


class TeaLoader(ItemLoader):
    default_item_class = Tea
    default_output_processor = TakeFirst()
    price_in = MapCompose(Decimal)
    tags_out = Identity()
