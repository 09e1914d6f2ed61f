package s3import

import (
	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// Endpoint is the address of an S3 store with the credentials for it.
type Endpoint = s3client.Endpoint

type (
	request = s3client.Request
	version = s3client.Version
)

// store is a client of one of the two stores.
type store struct {
	*s3client.Client
	admin api.Client
}

func newStore(e Endpoint, lookup minio.BucketLookupType, connections int) (*store, error) {
	c, err := s3client.New(e, lookup, connections)
	if err != nil {
		return nil, err
	}
	return &store{c, api.Client{URL: c.URL, AccessKey: e.AccessKey, SecretKey: e.SecretKey,
		SessionToken: e.SessionToken, HTTP: c.HTTP}}, nil
}
