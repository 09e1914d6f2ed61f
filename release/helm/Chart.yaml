apiVersion: v2
name: ozone
description: Mini Ozone, an S3 object store.
type: application
# Both are the version of the programs. `make dist` sets them.
version: 0.0.0
appVersion: 0.0.0
kubeVersion: ">=1.27.0-0"
