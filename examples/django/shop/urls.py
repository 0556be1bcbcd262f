from django.urls import path

from shop import receiver, timeline

urlpatterns = [path("events", receiver.receive), path("orders/<order>/timeline", timeline.show)]
