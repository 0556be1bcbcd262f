"""Writes each change of an order together with its event."""

from django.db import transaction

from shop.models import Order, StrandlineOutbox


@transaction.atomic
def place() -> int:
    order_id = Order.objects.create().pk
    change(order_id, "placed")
    return order_id


@transaction.atomic
def change(order_id: int, status: str) -> None:
    # Concurrent changes of the order wait for this lock, so its events have the order of its changes.
    order = Order.objects.select_for_update().get(pk=order_id)
    order.status = status
    order.version += 1
    order.save()
    StrandlineOutbox.objects.create(key=str(order.pk), type=f"order.{status}", payload={"version": order.version})
