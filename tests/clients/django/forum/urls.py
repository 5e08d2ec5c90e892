from django.contrib import admin
from django.urls import path

from .models import Post, Topic

admin.site.register(Topic)
admin.site.register(Post, list_display=["text", "thread", "author"], list_filter=["author"], search_fields=["text"])
urlpatterns = [path("admin/", admin.site.urls)]
