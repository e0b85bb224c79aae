"""SCIM receivers as products ship them, and the trial that delivers to all of them.

`mock.Mock` follows RFC 7644. Each module that is named after a product has a subclass, which differs as the product's
source or manual says. Where those are silent, the mock follows the RFC, or its docstring lists an assumption. Change a
mock only to bring it closer to its product.
"""
