import logging
from uuid import UUID

from django.db import OperationalError
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.views.decorators.cache import never_cache
from django.views.decorators.http import require_POST

from .forms import BookingForm
from .models import Booking, Event, Refusal

UNCONFIRMED = "Your booking may or may not have been stored. Send this form again; it never books twice."
logger = logging.getLogger(__name__)


@never_cache  # A cached page would give a second booking the id of the first.
def events(request: HttpRequest) -> HttpResponse:
    offers = [(event, BookingForm(auto_id=f"%s-{event.id}")) for event in Event.objects.order_by("id")]
    return render(request, "tickets/events.html", {"offers": offers})


@require_POST
def book(request: HttpRequest, event_id: int) -> HttpResponse:
    form = BookingForm(request.POST)
    status = 400
    if form.is_valid():
        try:
            Booking.objects.book(event_id=event_id, **form.cleaned_data)
        except Refusal as refusal:
            form.add_error(None, str(refusal))
            status = 409
        except OperationalError:  # This includes grizzlydb's TransactionLost and OutcomeUnknown.
            logger.exception("A booking was not confirmed")
            form.add_error(None, UNCONFIRMED)
            status = 503
        else:
            return redirect("booking", form.cleaned_data["id"])
    return render(request, "tickets/book.html", {"event_id": event_id, "form": form}, status=status)


def booking(request: HttpRequest, booking_id: UUID) -> HttpResponse:
    found = get_object_or_404(Booking.objects.select_related("event"), id=booking_id)
    return render(request, "tickets/booking.html", {"booking": found})
