"""The models that django-scim2 asks a project to define."""

from django.contrib.auth.models import AbstractUser
from django.db import models
from django_scim.models import AbstractSCIMGroupMixin, AbstractSCIMUserMixin

# The type checker runs without Django, and so cannot see the base classes.


class User(AbstractSCIMUserMixin, AbstractUser):  # type: ignore[misc]
    pass


class Group(AbstractSCIMGroupMixin):  # type: ignore[misc]
    name = models.CharField(max_length=150, unique=True)
    user_set = models.ManyToManyField(User, related_name="scim_groups")
