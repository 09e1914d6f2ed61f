package s3import

import (
	"context"
	"errors"
	"io"
	"iter"
	"net/http"
)

// source is where objects come from: a running store, or the folder of a MinIO. The methods that take a version return
// errChanged if it is no longer as it was listed.
type source interface {
	buckets(ctx context.Context) ([]string, error)
	hasBucket(ctx context.Context, name string) (bool, error)
	objects(ctx context.Context, bucket, prefix string, versions bool) iter.Seq2[object, error]
	find(ctx context.Context, bucket, key string, allVersions bool) ([]version, error)
	head(ctx context.Context, v version) (version, error)
	// read returns the metadata of a version, as head does, and its content.
	read(ctx context.Context, v version) (version, io.ReadCloser, error)
	findParts(ctx context.Context, v version) (partLayout, error)
	// readPart returns a part and its size. index counts from 0.
	readPart(ctx context.Context, v version, layout partLayout, index int) (io.ReadCloser, int64, error)
}

func (s *store) buckets(ctx context.Context) (names []string, _ error) {
	buckets, err := s.Core.ListBuckets(ctx)
	for _, b := range buckets {
		names = append(names, b.Name)
	}
	return names, err
}

func (s *store) hasBucket(ctx context.Context, name string) (bool, error) {
	return s.Core.BucketExists(ctx, name)
}

func (s *store) read(ctx context.Context, v version) (version, io.ReadCloser, error) {
	resp, err := s.requestIfUnchanged(ctx, v.Request(http.MethodGet, ""), v.ETag)
	if err != nil {
		return version{}, nil, err
	}
	if resp.ContentLength != v.Size {
		return version{}, nil, errors.Join(errChanged, resp.Body.Close())
	}
	return v.DescribedBy(resp.Header), resp.Body, nil
}

func (s *store) readPart(ctx context.Context, v version, layout partLayout, index int) (io.ReadCloser, int64, error) {
	resp, err := s.requestIfUnchanged(ctx, layout.request(v, http.MethodGet, index), v.ETag)
	if err != nil {
		return nil, 0, err
	}
	if resp.ContentLength < 0 {
		return nil, 0, errors.Join(errors.New("the source does not say how long the part is"), resp.Body.Close())
	}
	return resp.Body, resp.ContentLength, nil
}
