import uuid

from django import forms


class BookingForm(forms.Form):
    id = forms.UUIDField(initial=uuid.uuid4, widget=forms.HiddenInput)
    name = forms.CharField(max_length=100)
    seats = forms.IntegerField(min_value=1, max_value=8, initial=1)
