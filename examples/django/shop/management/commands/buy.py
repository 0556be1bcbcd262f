from django.core.management.base import BaseCommand

from shop import orders


class Command(BaseCommand):
    help = "Places, pays and ships orders, with a transaction for each change."

    def add_arguments(self, parser):
        parser.add_argument("count", type=int, nargs="?", default=1)

    def handle(self, count, **options):
        for _ in range(count):
            order_id = orders.place()
            orders.change(order_id, "paid")
            orders.change(order_id, "shipped")
