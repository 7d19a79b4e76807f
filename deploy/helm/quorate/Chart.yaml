apiVersion: v2
name: quorate
description: A replicated key-value store with consistency chosen per request
type: application
version: 3.0.0
appVersion: 3.0.0
kubeVersion: ">=1.30.0-0"
