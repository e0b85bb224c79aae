"""Servers at the addresses and LDAP ports of docs/integrations, in namespaces of their own. Needs root."""
