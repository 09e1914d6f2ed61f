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

// withTargets turns run into an operation on the replication targets of the bucket in the URL. The outer function reads
// the request, and the task that it returns runs after the authorization.
func withTargets(run func(c *call, ref client.BucketRef, all []client.Target) (any, error)) func(*call) (task, error) {
	return func(c *call) (task, error) {
		scope, err := c.readBucket()
		return func() (any, error) {
			all, err := c.Store.ListTargets(c.ctx, scope.Bucket)
			if err != nil {
				return nil, err
			}
			return run(c, scope.Bucket, all)
		}, err
	}
}

// setTarget adds a replication target to a bucket, or updates one of all its targets. It returns the target's ARN.
func setTarget(c *call, ref client.BucketRef, all []client.Target) (any, error) {
	var in remoteTarget
	if err := c.readEncrypted(&in); err != nil {
		return nil, err
	}
	asynchronous := in.Type == "replication" && !in.Sync
	unsupportedOption := in.Bandwidth != 0 || in.Credentials.SessionToken != ""
	if !asynchronous || unsupportedOption {
		return nil, s3err.NotImplemented.With(
			"Replication is asynchronous, has no limit of bandwidth, and needs a key without a session token.")
	}
	a := client.TargetAddress{URL: "http://" + in.Endpoint, Bucket: in.TargetBucket, Region: in.Region, Path: in.Path,
		AccessKey: in.Credentials.AccessKey, Secret: in.Credentials.SecretKey}
	if in.Secure {
		a.URL = "https://" + in.Endpoint
	}
	var old client.Target // without an id, Register adds a new target
	if c.Query.Get("update") == "true" {
		var err error
		if old, err = replication.Find(all, in.ARN); err != nil {
			return nil, err
		}
	}
	registered, err := c.Replication.Register(c.ctx, c.Store, ref, old.ID, a)
	if err != nil {
		return nil, err
	}
	return replication.ARN(registered), nil
}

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

// backlog returns the operation that lists failed changes. If waiting is true, it lists pending changes too.
func backlog(waiting bool) func(*call, client.BucketRef, []client.Target) (any, error) {
	return func(c *call, ref client.BucketRef, all []client.Target) (any, error) {
		arn := c.Query.Get("arn")
		all = slices.DeleteFunc(all, func(t client.Target) bool { return arn != "" && arn != replication.ARN(t) })
		return download{"application/json", func(w io.Writer) error {
			for _, t := range all {
				if err := c.writeBacklog(w, ref.Bucket, t, waiting); err != nil {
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
