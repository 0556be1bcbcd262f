"""Applies each event once, and once more after each rebuild. docs/guides/any-language.md explains the steps."""

from django.conf import settings
from django.db import transaction
from django.http import HttpRequest, HttpResponse
from django.views.decorators.csrf import csrf_exempt
from django.views.decorators.http import require_POST
from standardwebhooks import Webhook, WebhookVerificationError

from shop import timeline
from shop.models import WebhookEvent, WebhookKey


class Delayed(Exception):
    """The request was overtaken by a rebuild, or belongs to a rebuild that later events have overtaken."""


@csrf_exempt
@require_POST
def receive(request: HttpRequest) -> HttpResponse:
    try:
        event = Webhook(settings.WEBHOOK_SECRET).verify(request.body, dict(request.headers))
    except WebhookVerificationError:
        return HttpResponse(status=401)
    try:
        apply_once(event, int(request.headers["webhook-timestamp"]))
    except Delayed:
        return HttpResponse(status=409)
    # Only after the commit, because the answer releases the key's next event.
    return HttpResponse(status=204)


@transaction.atomic
def apply_once(event: dict, sent: int) -> None:
    key, run = event["key"], event.get("rebuild")
    # A request that has timed out may still be running in another worker.
    WebhookKey.objects.get_or_create(key=key)
    state = WebhookKey.objects.select_for_update().get(key=key)

    if run and run not in state.runs:
        if sent < state.last_sent:
            raise Delayed
        timeline.clear(key)
        WebhookEvent.objects.filter(key=key).delete()
        state.runs.append(run)
        state.run_sent = sent
    elif run and run != state.runs[-1]:
        return  # A later rebuild has replaced this one.

    _, is_new = WebhookEvent.objects.get_or_create(idempotency_key=event["idempotencyKey"], defaults={"key": key})
    if not is_new:
        return
    if sent < state.run_sent:
        raise Delayed
    timeline.apply(event)
    state.last_sent = sent
    state.save()
