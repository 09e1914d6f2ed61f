package replication

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/xml"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// Store is the part of *client.Client with which targets are managed.
type Store interface {
	storage.Targets
	GetBucket(ctx context.Context, ref client.BucketRef, expectedOwner string) (client.Bucket, error)
	GetBucketDocument(ctx context.Context, ref client.BucketRef, kind, expectedOwner string) (client.Document, error)
	GetUpload(ctx context.Context, ref client.UploadRef) (client.Upload, error)
}

const probeTimeout = 20 * time.Second

// connect returns a client of a target. transport nil means the network.
func connect(a client.TargetAddress, trusted *x509.CertPool, transport http.RoundTripper) (*s3client.Client, error) {
	// a.Path says whether URLs have the bucket in the path ("on") or in the host name ("off").
	lookup := minio.BucketLookupAuto
	switch a.Path {
	case "on":
		lookup = minio.BucketLookupPath
	case "off":
		lookup = minio.BucketLookupDNS
	}
	c, err := s3client.New(s3client.Endpoint{URL: a.URL, AccessKey: a.AccessKey, SecretKey: a.Secret, Region: a.Region,
		Authorities: trusted, Transport: transport}, lookup, maxRequests)
	if err != nil {
		return c, err
	}
	// Redirects are not followed, because an administrator has chosen this address and no other.
	c.HTTP.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return c, nil
}

// RuleOptions describe the rule that AddRule adds. It also covers existing objects.
type RuleOptions struct {
	Prefix        string
	KeepsDeleted  bool // no deletions are sent
	KeepsVersions bool // deletions of versions are not sent, but those of keys are
}

// AddRule adds a replication rule for target, with a higher priority than all other rules of the bucket. If the target
// already has a rule with the same filter, that rule is replaced.
func AddRule(ctx context.Context, store Store, target client.Target, opts RuleOptions) error {
	return editRules(ctx, store, target, func(rules []rule, sendsToTarget func(rule) bool) []rule {
		isReplaced := func(old rule) bool { return sendsToTarget(old) && old.filtersOnlyByPrefix(opts.Prefix) }
		rules = slices.DeleteFunc(rules, isReplaced)

		added := newRule(target, opts)
		for _, other := range rules {
			added.Priority = max(added.Priority, other.Priority+1)
		}
		return append(rules, added)
	})
}

// filtersOnlyByPrefix reports whether the rule selects objects by exactly this key prefix, and not by tags.
func (r *rule) filtersOnlyByPrefix(prefix string) bool {
	hasTags := r.Filter != nil && len(r.Filter.tags()) > 0
	return r.keyPrefix() == prefix && !hasTags
}

// newRule returns a rule that replicates everything under opts.Prefix to target, except the deletions that opts exempt.
func newRule(target client.Target, opts RuleOptions) rule {
	// The options say what the target keeps, whereas a rule says which deletions are sent.
	sendsDeletes := !opts.KeepsDeleted
	sendsVersionDeletes := sendsDeletes && !opts.KeepsVersions
	return rule{
		ID:          rand.Text(),
		Status:      enabled,
		Filter:      &filter{Prefix: opts.Prefix},
		Destination: destination{Bucket: ARN(target)},
		Markers:     toggleOf(sendsDeletes),
		Deletes:     toggleOf(sendsVersionDeletes),
		Existing:    toggleOf(true),                             // objects that are older than the rule
		Selection:   &selection{ReplicaChanges: toggleOf(true)}, // changes to copies from another store
	}
}

// Remove removes a target with its rules.
func Remove(ctx context.Context, store Store, t client.Target) error {
	err := editRules(ctx, store, t, slices.DeleteFunc)
	if err != nil {
		return err
	}
	return store.RemoveTarget(ctx, t.Source, t.ID)
}

// readRules returns the replication rules of a bucket, which may be none. In the result, the rules name their targets
// by ARNs in MinIO's format, even if they were stored in AWS's.
func readRules(ctx context.Context, store Store, ref client.BucketRef) (config Configuration, _ error) {
	doc, err := store.GetBucketDocument(ctx, ref, client.DocumentReplication, anyOwner)
	switch {
	case errors.Is(err, ozerr.DocumentNotFound): // the bucket has no rules
	case err != nil:
		return config, err
	default:
		if err := s3xml.Unmarshal(doc.Content, &config); err != nil {
			return config, err
		}
	}

	targets, err := store.ListTargets(ctx, ref)
	if err != nil {
		return config, err
	}
	for i := range config.Rules {
		destination := &config.Rules[i].Destination
		destination.Bucket = toMinIOARN(destination.Bucket, targets)
	}
	return config, nil
}

// toMinIOARN converts a target's ARN from AWS's format to MinIO's. Any other ARN is returned unchanged.
//
// Unlike MinIO's format, AWS's has only the name of the bucket. It may therefore also match a target on another server
// that was added after the ARN was stored. om lists targets oldest first, so the first match is the intended one.
func toMinIOARN(arn string, targets []client.Target) string {
	for _, target := range targets {
		if arn == "arn:aws:s3:::"+target.Bucket {
			return ARN(target)
		}
	}
	return arn
}

// editRules replaces the replication rules of t's source bucket with the result of edit. edit gets the rules of all
// targets, and a predicate that tells which of them send to t.
func editRules(ctx context.Context, store Store, t client.Target,
	edit func(rules []rule, ofTarget func(rule) bool) []rule) error {
	return client.Decide(ctx, func(ctx context.Context) error {
		// Reading the bucket before its rules makes the write depend on them.
		if _, err := store.GetBucket(ctx, t.Source, anyOwner); err != nil {
			return err
		}
		c, err := readRules(ctx, store, t.Source)
		if err != nil {
			return err
		}
		ofTarget := func(r rule) bool { return r.Destination.Bucket == ARN(t) }
		c.Rules = edit(c.Rules, ofTarget)
		if len(c.Rules) == 0 { // a document needs at least one rule, so it is removed
			return store.SetReplicationRules(ctx, t.Source, nil, nil, anyOwner)
		}
		content, err := xml.Marshal(c)
		if err != nil {
			return err
		}
		return setRules(ctx, store, t.Source, content, anyOwner)
	})
}

// setRules replaces the rules of a bucket by those in a document.
func setRules(ctx context.Context, store Store, ref client.BucketRef, doc []byte, expectedOwner string) error {
	targets, err := store.ListTargets(ctx, ref)
	if err != nil {
		return err
	}
	rules, err := parseRules(doc, targets)
	if err != nil {
		return err
	}
	return store.SetReplicationRules(ctx, ref, doc, rules, expectedOwner)
}

// Summary describes a target in one line: what it receives, how far behind it is, and any warnings.
func Summary(target client.Target) string {
	if !target.Enabled {
		return "no rule uses it"
	}

	summary := DescribeScope(target) + "; " + describeProgress(target)
	if target.WhyUnverified != "" {
		summary += "; " + target.WhyUnverified
	}
	if target.Failed > 0 {
		summary += fmt.Sprintf("; %d failed, such as %s", target.Failed, target.Failure)
	}
	if target.LeftOut != "" {
		summary += "; " + target.LeftOut
	}
	if target.Awaited > 0 {
		summary += fmt.Sprintf("; it lacks %s that another store has replicated to this one: unless that store "+
			`delivers them there too, run "ozone replicate resync"`,
			english.Plural(int(target.Awaited), "version", ""))
	}
	if target.LostDeletions {
		summary += "; it may still have versions that were deleted here"
	}
	if target.Trouble != "" {
		summary += "; " + target.Trouble
	}
	return summary
}

// describeProgress says in a few words how much remains to be sent to a target.
func describeProgress(target client.Target) string {
	if target.Scanning {
		return fmt.Sprintf("copying existing objects, %d changes waiting", target.Waiting)
	}
	oldestUnsent := target.Oldest
	if oldestUnsent.IsZero() {
		return "nothing waits" // not "up to date", which only a comparison of the buckets (Verify) can tell
	}
	lag := max(time.Since(oldestUnsent), 0).Round(time.Second)
	return fmt.Sprintf("%s behind, %d waiting", lag, target.Waiting)
}

// DescribeScope describes whether a target receives all versions or only current objects.
func DescribeScope(t client.Target) string {
	if t.Versions {
		return "gets all versions"
	}
	return "gets the current objects"
}

// Backlog yields the changes that have failed at a target and, if waiting is set, also the pending changes.
// The sequence stops after an error.
func Backlog(ctx context.Context, store Store, t client.Target, waiting bool) iter.Seq2[client.Unsent, error] {
	return func(yield func(client.Unsent, error) bool) {
		// yieldList yields one of om's two lists, page by page, and reports whether it has reached the end.
		yieldList := func(failed bool) bool {
			var after []byte
			for {
				_, rows, err := store.ListUnsent(ctx, &t, failed, after)
				if err != nil {
					yield(client.Unsent{}, err)
					return false
				}
				for _, row := range rows {
					after = row.Position
					if !yield(row, nil) {
						return false
					}
				}
				if len(rows) < pageSize {
					return true
				}
			}
		}
		if yieldList(failedList) && waiting {
			yieldList(waitingList)
		}
	}
}

// CheckSender returns an error if the gateway cannot send to a target. The gateway's report in t.Trouble may be about
// an outage that has just ended. So CheckSender polls until the report goes away, or two probes have had their time.
func CheckSender(ctx context.Context, store Store, t client.Target) error {
	began := time.Now()
	for {
		all, err := store.ListTargets(ctx, t.Source)
		if err != nil {
			return err
		}
		t, err = Find(all, ARN(t))
		switch {
		case err != nil:
			return err
		case t.Trouble == "":
			return nil
		// longestPause is the longest time between two of the gateway's probes of the target.
		case time.Since(began) > 2*longestPause:
			return ozerr.New(ozerr.Unavailable, "the server can send nothing to %s/%s: %s", t.URL, t.Bucket, t.Trouble)
		}
		if !ticks.Sleep(ctx, idlePause) {
			return ctx.Err()
		}
	}
}
