apiVersion: v2
name: cadastre
description: A replicated directory of who owns which key range
type: application
version: 0.8.0
appVersion: "0.8.0"
kubeVersion: ">=1.25.0-0"
