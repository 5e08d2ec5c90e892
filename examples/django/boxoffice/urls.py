from django.urls import path

from tickets import views

urlpatterns = [
    path("", views.events, name="events"),
    path("events/<int:event_id>/book", views.book, name="book"),
    path("bookings/<uuid:booking_id>", views.booking, name="booking"),
]
