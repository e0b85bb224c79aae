apiVersion: v2
name: quorid
description: A replicated identity server with single sign-on, LDAP and SCIM, and no database
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.27.0-0"
home: https://github.com/quorid/quorid
keywords: [identity, sso, oidc, saml, ldap, scim]
