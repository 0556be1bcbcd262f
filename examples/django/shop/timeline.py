"""The data that is derived from events. Replace apply and clear with your own effects."""

import logging

from django.db import transaction
from django.http import HttpRequest, JsonResponse

from shop.models import TimelineEntry

log = logging.getLogger(__name__)


def apply(event: dict) -> None:
    entry = TimelineEntry.objects.create(order=event["key"], type=event["type"], version=event["data"]["version"])
    transaction.on_commit(lambda: log.info("order %s, event %d: %s", entry.order, entry.version, entry.type))


def clear(key: str) -> None:
    """Removes everything that apply has done for this key. All its events follow."""
    TimelineEntry.objects.filter(order=key).delete()
    transaction.on_commit(lambda: log.info("order %s: cleared for a rebuild", key))


def show(request: HttpRequest, order: str) -> JsonResponse:
    types = TimelineEntry.objects.filter(order=order).order_by("pk").values_list("type", flat=True)
    return JsonResponse(list(types), safe=False)
