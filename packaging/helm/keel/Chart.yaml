apiVersion: v2
name: keel
description: An in-memory key-value server that speaks the Redis protocol, as one server, three voters or a cluster
type: application
version: 0.3.0
appVersion: 0.3.0
