from uuid import UUID

from django.db import models, transaction
from django.db.models import F


class Refusal(Exception):
    """A booking that cannot be made. The message is for the visitor."""


class Event(models.Model):
    title = models.CharField(max_length=100)
    seats_left = models.PositiveIntegerField()


class BookingManager(models.Manager):
    @transaction.atomic
    def book(self, id: UUID, event_id: int, name: str, seats: int) -> None:
        """Books nothing twice, so the caller may repeat it even if an earlier commit had an unknown outcome."""
        earlier = self.filter(id=id).first()
        if earlier is None:
            # The UPDATE itself checks the seats, which saves the request for a lock.
            available = Event.objects.filter(id=event_id, seats_left__gte=seats)
            if not available.update(seats_left=F("seats_left") - seats):
                raise Refusal("Not enough seats are left.")
            self.create(id=id, event_id=event_id, name=name, seats=seats)
        elif (earlier.event_id, earlier.name, earlier.seats) != (event_id, name, seats):
            raise Refusal("This form has already made another booking.")


class Booking(models.Model):
    id = models.UUIDField(primary_key=True)
    event = models.ForeignKey(Event, on_delete=models.PROTECT)
    name = models.CharField(max_length=100)
    seats = models.PositiveIntegerField()

    objects = BookingManager()
