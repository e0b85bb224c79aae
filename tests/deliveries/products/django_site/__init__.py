"""The smallest Django project for django-scim2 or django-scim2-server. Both keep their own adapters."""
