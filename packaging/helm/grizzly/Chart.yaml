apiVersion: v2
name: grizzly
description: A replicated SQL database with SQLite's SQL, over HTTP
type: application
version: 0.9.0
