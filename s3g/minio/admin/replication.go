package admin

import (
	"encoding/json"
	"io"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/replication"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// remoteTarget is a target of the replication of a bucket.
type remoteTarget struct {
	SourceBucket string `json:"sourcebucket"`
	Endpoint     string `json:"endpoint"`
	Credentials  struct {
		AccessKey    string `json:"accessKey"`
		SecretKey    string `json:"secretKey,omitempty"`
		SessionToken string `json:"sessionToken,omitempty"`
	} `json:"credentials"`
	TargetBucket string `json:"targetbucket"`
	Secure       bool   `json:"secure"`
	Path         string `json:"path,omitempty"`
	ARN          string `json:"arn,omitempty"`
	Type         string `json:"type"`
	Region       string `json:"region,omitempty"`
	Bandwidth    int64  `json:"bandwidthlimit,omitempty"`
	Sync         bool   `json:"replicationSync"`
	NoProxy      bool   `json:"disableProxy"`
	Online       bool   `json:"isOnline"`
}

// targetsHandler executes an operation on the replication targets of a bucket, and returns its response.
type targetsHandler func(c *call, bucket client.BucketRef, targets []client.Target) (any, error)

// withTargets adapts a handler that needs the replication targets of the bucket in the URL. Like every operation, the
// result works in two stages: it parses the request, and returns a task to run once the caller has been authorized.
func withTargets(handle targetsHandler) func(*call) (task, error) {
	return func(c *call) (task, error) {
		scope, err := c.readBucket()
		if err != nil {
			return nil, err
		}

		listAndHandle := func() (any, error) {
			targets, err := c.Store.ListTargets(c.ctx, scope.Bucket)
			if err != nil {
				return nil, err
			}
			return handle(c, scope.Bucket, targets)
		}
		return listAndHandle, nil
	}
}

// setTarget adds a replication target to a bucket or, if the URL has update=true, changes an existing target. It
// returns the target's ARN.
func setTarget(c *call, bucket client.BucketRef, existing []client.Target) (any, error) {
	var wanted remoteTarget
	if err := c.readEncrypted(&wanted); err != nil {
		return nil, err
	}
	asynchronous := wanted.Type == "replication" && !wanted.Sync
	unsupportedOption := wanted.Bandwidth != 0 || wanted.Credentials.SessionToken != ""
	if !asynchronous || unsupportedOption {
		return nil, s3err.NotImplemented.With(
			"Replication is asynchronous, has no limit of bandwidth, and needs a key without a session token.")
	}

	var toUpdate client.Target // if its ID stays unset, Register adds a new target
	if c.Query.Get("update") == "true" {
		var err error
		if toUpdate, err = replication.Find(existing, wanted.ARN); err != nil {
			return nil, err
		}
	}
	registered, err := c.Replication.Register(c.ctx, c.Store, bucket, toUpdate.ID, wanted.address())
	if err != nil {
		return nil, err
	}
	return replication.ARN(registered), nil
}

// address returns the target's location and credentials in the form that this store uses.
func (t *remoteTarget) address() client.TargetAddress {
	scheme := "http://"
	if t.Secure {
		scheme = "https://"
	}
	return client.TargetAddress{
		URL: scheme + t.Endpoint, Bucket: t.TargetBucket, Region: t.Region, Path: t.Path,
		AccessKey: t.Credentials.AccessKey, Secret: t.Credentials.SecretKey,
	}
}

// listTargets handles list-remote-targets. It returns a bucket's replication targets in MinIO's format, without their
// secret keys.
func listTargets(_ *call, ref client.BucketRef, all []client.Target) (any, error) {
	list := []remoteTarget{}
	for _, t := range all {
		scheme, host, _ := strings.Cut(t.URL, "://")
		out := remoteTarget{SourceBucket: ref.Bucket, Endpoint: host, TargetBucket: t.Bucket, Secure: scheme == "https",
			Path: t.Path, ARN: replication.ARN(t), Type: "replication", Region: t.Region, NoProxy: true,
			Online: t.Trouble == ""}
		out.Credentials.AccessKey = t.AccessKey
		list = append(list, out)
	}
	return list, nil
}

func removeTarget(c *call, ref client.BucketRef, all []client.Target) (any, error) {
	t, err := replication.Find(all, c.Query.Get("arn"))
	if err != nil {
		return nil, err
	}
	return nil, c.Store.RemoveTarget(c.ctx, ref, t.ID)
}

// backlog returns a handler that lists the changes that have failed to replicate and, with includePending, those that
// are still queued. The query parameter "arn" restricts the list to one replication target.
func backlog(includePending bool) targetsHandler {
	return func(c *call, ref client.BucketRef, targets []client.Target) (any, error) {
		arn := c.Query.Get("arn")
		isFilteredOut := func(t client.Target) bool { return arn != "" && arn != replication.ARN(t) }
		targets = slices.DeleteFunc(targets, isFilteredOut)
		return download{"application/json", func(w io.Writer) error {
			for _, t := range targets {
				if err := c.writeBacklog(w, ref.Bucket, t, includePending); err != nil {
					return err
				}
			}
			return nil
		}}, nil
	}
}

// writeBacklog writes a line of JSON for each change whose replication to t has failed and, if waiting is set, also for
// those that are still pending.
func (c *call) writeBacklog(w io.Writer, bucket string, t client.Target, waiting bool) error {
	lines := json.NewEncoder(w)
	for row, err := range replication.Backlog(c.ctx, c.Store, t, waiting) {
		if err != nil {
			return err
		}
		if !strings.HasPrefix(row.Key, c.Query.Get("prefix")) {
			continue
		}
		state := "PENDING"
		if row.Error != "" {
			state = "FAILED"
		}
		err = lines.Encode(map[string]any{
			"bucket": bucket, "object": row.Key, "versionId": row.VersionID, "rStatus": state,
			"lastModified": row.Time,
			"targets":      map[string]any{replication.ARN(t): map[string]any{"rStatus": state}},
		})
		if err != nil {
			return err
		}
	}
	return nil
}
