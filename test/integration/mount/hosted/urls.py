"""The mount, and a page that says how many jobs of the backlog have started."""

import stet
from django.http import HttpResponse
from django.urls import path

from jobs import services, started

urlpatterns = [path("", lambda _: HttpResponse(len(started))), stet.django_path(services)]
