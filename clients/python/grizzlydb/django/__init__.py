"""Grizzly's backend for Django. Set a database's ENGINE to "grizzlydb.django"."""
