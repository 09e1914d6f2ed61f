package api

import (
	"errors"
	"net/http"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/access/sharing"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// ListShares handles GET ?ozone-shares of a bucket: the shares of the folder "prefix", and those above and in it.
func (c *Service) ListShares(w http.ResponseWriter, r *request.Request, _ client.Bucket) error {
	shares, err := c.sharesOf(r).List(r.Context(), r.Query.Get("prefix"))
	if err != nil {
		return sharingError(err)
	}
	return request.WriteJSON(w, shares)
}

// PutShare handles PUT ?ozone-shares. It gives "user" the "access" read or write to the folder "prefix".
func (c *Service) PutShare(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	wanted := sharing.Access(r.Query.Get("access"))
	if wanted != sharing.Read && wanted != sharing.Write {
		return s3err.InvalidRequest.With("The access must be read or write.")
	}
	return c.setShare(w, r, on, wanted)
}

// DeleteShare handles DELETE ?ozone-shares. It ends the share of the folder "prefix" with "user".
func (c *Service) DeleteShare(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	return c.setShare(w, r, on, sharing.None)
}

func (c *Service) setShare(w http.ResponseWriter, r *request.Request, on *request.Resource,
	wanted sharing.Access) error {
	bucket := c.sharesOf(r)
	bucket.Owner = r.ExpectedOwner(on)
	warning, err := bucket.Set(r.Context(), r.Query.Get("prefix"), r.Query.Get("user"), wanted)
	if err != nil {
		return sharingError(err)
	}
	return request.WriteJSON(w, struct{ Warning string }{warning})
}

func (c *Service) sharesOf(r *request.Request) sharing.Bucket {
	return sharing.Bucket{Name: r.Bucket, Store: c.Store, Users: c.Access.IAM.Directory(), Secure: c.Access.Secure}
}

func sharingError(err error) error {
	if refusal, ok := errors.AsType[sharing.Refusal](err); ok {
		return s3err.InvalidRequest.With(string(refusal))
	}
	return err
}

// sharedFolder is an entry of the response to ListOwnShares.
type sharedFolder struct{ Bucket, Folder string }

// No index leads from a user to the shares, so ListOwnShares reads the buckets' policies. Any user can ask for that, so
// the work and the response are limited.
const (
	searchedBuckets  = 1000
	maxSharedFolders = 100
)

// ListOwnShares handles GET /?ozone-shares: the folders that are shared with the caller, who may be unable to list
// anything above them. The optional parameter "bucket" limits the search to one bucket.
func (c *Service) ListOwnShares(w http.ResponseWriter, r *request.Request, _ *request.Resource) error {
	if c.Access.Secure && client.Caller(r.Context()) == "" {
		return r.Deny("anonymous")
	}
	only := r.Query.Get("bucket")
	options := client.ListBucketsOptions{Prefix: only, Limit: searchedBuckets}
	if only != "" {
		options.Limit = 1 // a name comes before all others that begin with it
	}
	buckets, _, err := c.Store.ListBuckets(r.Context(), options)
	if err != nil {
		return err
	}
	found := []sharedFolder{}
	for _, bucket := range buckets {
		if len(found) >= maxSharedFolders || (only != "" && bucket.Name != only) {
			break
		}
		folders, err := c.Access.SharedFolders(r, bucket)
		if err != nil {
			return err
		}
		for _, folder := range folders {
			found = append(found, sharedFolder{bucket.Name, folder})
		}
	}
	return request.WriteJSON(w, found)
}
