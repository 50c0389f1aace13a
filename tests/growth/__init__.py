"""The test that daemons keep nothing of tenants and clients that have gone."""
