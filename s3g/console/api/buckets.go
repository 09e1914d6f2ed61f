package api

import (
	"cmp"
	"errors"
	"net/http"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// GetReplicationConfig handles GET ?ozone-replication of a bucket: its replicas and its scheme of erasure coding.
func (c *Service) GetReplicationConfig(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	b, err := c.Store.GetBucket(r.Context(), r.BucketRef(), r.ExpectedOwner(on))
	if err != nil {
		return err
	}
	return request.WriteJSON(w, client.ReplicationConfig{Replication: b.Replication, Scheme: b.Scheme})
}

// SetReplicationConfig handles PUT ?ozone-replication. It is for administrators, because it decides how much of
// the disks a bucket takes, and makes the cluster rewrite its data.
func (c *Service) SetReplicationConfig(w http.ResponseWriter, r *request.Request, _ *request.Resource) error {
	var config client.ReplicationConfig
	if err := request.ReadJSON(r, &config); err != nil {
		return err
	}
	b, err := c.Store.SetBucket(r.Context(), r.BucketRef(), client.BucketChange{ReplicationConfig: &config}, "")
	if e, ok := errors.AsType[*ozerr.Error](err); ok && e.Code == ozerr.TooFewDatanodes { // waiting does not help
		return s3err.InvalidRequest.With(e.Message)
	}
	if err != nil {
		return err
	}
	return request.WriteJSON(w, client.ReplicationConfig{Replication: b.Replication, Scheme: b.Scheme})
}

// listedBucket is a bucket in the response to GET ?ozone-buckets.
type listedBucket struct {
	Name                                      string
	Created                                   time.Time
	Versioning, ObjectLock, Encrypted, Public bool
	Usage                                     client.Usage
	HistoryBytes                              uint64       // of deleted and overwritten objects
	PublicRights                              authz.Rights // in the whole bucket
	OwnRights                                 []string     // as in ListOwnRights
}

// DescribeBuckets handles GET ?ozone-buckets. It returns the buckets of ListBuckets with additional
// properties, such as their sizes.
func (c *Service) DescribeBuckets(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	all := []listedBucket{}
	after := ""
	for {
		page, hasMore, err := c.Access.ListBuckets(r, on, "", after)
		if err != nil {
			return err
		}
		for _, b := range page {
			rules, err := c.Access.WithPolicy(r.Context(), b)
			if err != nil {
				return err
			}
			public := rules.PublicAccess("", r.Budget)
			all = append(all, listedBucket{
				Name:         b.Name,
				Created:      b.Created,
				Versioning:   b.Versioning == "Enabled",
				ObjectLock:   b.ObjectLock != nil,
				Encrypted:    b.Encryption != nil,
				Public:       public.Any(),
				Usage:        b.Usage,
				HistoryBytes: cmp.Or(b.History, &client.History{}).Bytes,
				PublicRights: public.Rights,
				OwnRights:    c.Access.Possible(r, rules, "", askedActions(r)),
			})
			after = b.Name
		}
		if !hasMore {
			return request.WriteJSON(w, all)
		}
	}
}

// GetBucketUsage handles GET ?ozone-quota of a bucket.
func (c *Service) GetBucketUsage(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	b, err := c.Store.GetBucket(r.Context(), r.BucketRef(), r.ExpectedOwner(on))
	if err != nil {
		return err
	}
	return request.WriteJSON(w, b.Usage)
}

// SetBucketQuota handles PUT ?ozone-quota. Owners may not change it, because it limits them.
func (c *Service) SetBucketQuota(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	var limit struct{ QuotaBytes, QuotaObjects uint64 }
	if err := request.ReadJSON(r, &limit); err != nil {
		return err
	}
	usage, err := c.Store.SetQuota(r.Context(), client.UsageScope{Bucket: r.BucketRef()},
		client.QuotaChange{Bytes: &limit.QuotaBytes, Objects: &limit.QuotaObjects})
	if err != nil {
		return err
	}
	return request.WriteJSON(w, usage)
}
