apiVersion: v2
name: quorate
description: A replicated key-value store with consistency chosen per request
type: application
version: 1.0.2
appVersion: 1.0.2
kubeVersion: ">=1.30.0-0"
