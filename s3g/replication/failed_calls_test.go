package replication_test

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/clienttest"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/failcall"
	"github.com/mini-ozone/mini-ozone/s3g/encryption"
	"github.com/mini-ozone/mini-ozone/s3g/replication"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// handSender replicates between two stores when the test says so. The source's own sender cannot reach the target.
type handSender struct {
	t        *testing.T
	from, to *site
	calls    failcall.Calls // to om and the datanode of the source, and to the target
	source   *client.Client
	url      string // of the target
}

func newHandSender(t *testing.T, versions bool) *handSender {
	h := &handSender{t: t, from: openOzone(t).create(versions), to: ozone(t).create(versions)}
	l := linkTo(h.to)
	address := client.TargetAddress{URL: l.url, Bucket: bucket, AccessKey: rootKey, Secret: rootSecret}
	store := standalone.ClientOf(h.from.store)
	target := must(replication.Register(t.Context(), store, client.S3Bucket(bucket), 0, address))(t)
	l.set(func() { l.down = true })
	check(t, replication.AddRule(t.Context(), store, target, replication.RuleOptions{}))

	h.url = h.calls.Proxy(t, h.to.url)
	oms := must(omclient.New([]string{h.from.store.OMAddress()}, omclient.Options{}))(t)
	nodes := dnclient.NewPool(dnclient.Options{})
	h.source = clienttest.Behind(&h.calls, oms, nodes)
	t.Cleanup(func() { _ = errors.Join(h.source.Close(), nodes.Close(), oms.Close()) })
	h.finish()
	return h
}

// waiting returns the target, with the address that works, and its changes.
func (h *handSender) waiting() (client.Target, []client.Unsent) {
	target, changes, err := h.source.ListUnsent(h.t.Context(), new(h.from.target()), false, nil)
	check(h.t, err)
	target.URL = h.url
	return target, changes
}

func (h *handSender) send(target client.Target, changes []client.Unsent) error {
	service := &replication.Service{Store: h.source, Encryption: encryption.New(encryption.MasterKeys{}, h.source, nil)}
	for _, change := range changes {
		if err := service.SendOnce(h.t.Context(), target, change); err != nil {
			return err
		}
	}
	return nil
}

// finish sends all changes, and reports them as done.
func (h *handSender) finish() {
	for target, changes := h.waiting(); len(changes) > 0 || target.Scanning; target, changes = h.waiting() {
		check(h.t, h.send(target, changes))
		check(h.t, h.source.FinishUnsent(h.t.Context(), &target, changes))
	}
}

// seen returns what clients see of the versions of a key.
func (s *site) seen(key string) (lines []string) {
	for _, o := range s.versions(key) {
		check(s.t, o.Err)
		line := fmt.Sprint(strings.ReplaceAll(o.VersionID, "-", ""), " marker=", o.IsDeleteMarker)
		if !o.IsDeleteMarker {
			h := must(s.s3.StatObject(s.ctx, bucket, key, minio.StatObjectOptions{VersionID: o.VersionID}))(s.t)
			line += fmt.Sprint(" ", h.ETag, " size=", h.Size, " tags=", h.UserTagCount, " ", h.UserMetadata,
				h.Metadata["X-Amz-Object-Lock-Mode"], h.Metadata["X-Amz-Object-Lock-Legal-Hold"])
		}
		lines = append(lines, line)
	}
	return lines
}

// TestEveryFailedCallOfTheSender sends each kind of change while one call to om, a datanode or the target fails. The
// attempt must fail, or else the target has the change. After a failure, the next attempt must make both sites equal.
func TestEveryFailedCallOfTheSender(t *testing.T) {
	testenv.Medium(t)
	testenv.WithoutRace(t)
	t.Parallel()
	rich := minio.PutObjectOptions{UserMetadata: map[string]string{"a": "b"}, UserTags: map[string]string{"c": "d"}}
	changes := []struct {
		name          string
		needsVersions bool
		make          func(s *site, key, id string)
	}{
		{"a write", false, func(s *site, key, _ string) { s.put(key, "new", rich) }},
		{"an upload", false, func(s *site, key, _ string) {
			id := must(s.s3.NewMultipartUpload(s.ctx, bucket, key, rich))(s.t)
			part := must(s.s3.PutObjectPart(s.ctx, bucket, key, id, 1, strings.NewReader("part"), 4,
				minio.PutObjectPartOptions{}))(s.t)
			must(s.s3.CompleteMultipartUpload(s.ctx, bucket, key, id,
				[]minio.CompletePart{{PartNumber: 1, ETag: part.ETag}}, minio.PutObjectOptions{}))(s.t)
		}},
		{"tags", false, func(s *site, key, _ string) { s.tag(key, "", rich.UserTags) }},
		{"a deletion", false, func(s *site, key, _ string) { s.remove(key, "") }},
		{"the deletion of a version", true, (*site).remove},
		{"a legal hold", true, func(s *site, key, _ string) {
			hold := minio.PutObjectLegalHoldOptions{Status: new(minio.LegalHoldEnabled)}
			check(s.t, s.s3.PutObjectLegalHold(s.ctx, bucket, key, hold))
		}},
		{"a retention", true, func(s *site, key, _ string) {
			check(s.t, s.s3.PutObjectRetention(s.ctx, bucket, key, minio.PutObjectRetentionOptions{
				Mode: new(minio.Governance), RetainUntilDate: new(time.Now().Add(time.Hour))}))
		}},
	}
	for _, versions := range []bool{true, false} {
		h := newHandSender(t, versions)
		keys := 0
		for _, change := range changes {
			if change.needsVersions && !versions {
				continue
			}
			for fault := range h.calls.Faults() {
				keys++
				key := fmt.Sprintf("key%04d", keys)
				id := h.from.put(key, "old")
				h.finish()
				change.make(h.from, key, id)
				what := fmt.Sprintf("%s, versions=%t", change.name, versions)
				h.checkAttempt(what, key, fault, func(*client.Unsent) {})
			}
		}
		// For a resync, the copy is intact or has vanished. om would queue all keys, so the test marks one change.
		for _, vanished := range []bool{false, true} {
			for fault := range h.calls.Faults() {
				keys++
				key := fmt.Sprintf("key%04d", keys)
				id := h.from.put(key, "old", rich)
				check(t, h.send(h.waiting()))
				if vanished {
					h.to.remove(key, id)
				}
				what := fmt.Sprintf("a resync, versions=%t, vanished=%t", versions, vanished)
				h.checkAttempt(what, key, fault, func(change *client.Unsent) {
					change.Written = false
					change.Scanned = true
					change.Resync = true
				})
			}
		}
	}
}

func (h *handSender) checkAttempt(what, key string, fault *failcall.Fault, edit func(*client.Unsent)) {
	target, changes := h.waiting()
	for i := range changes {
		edit(&changes[i])
	}
	var err error
	fault.During(func() { err = h.send(target, changes) })
	if err != nil {
		if err := h.send(target, changes); err != nil || !fault.Happened() {
			h.t.Fatalf("%s: the attempt after %v: got %v, want no error", what, fault, err)
		}
	}
	if got, want := h.to.seen(key), h.from.seen(key); !slices.Equal(got, want) {
		h.t.Errorf("%s, when %v, with the error %v: the target has\n%q, want\n%q", what, fault, err, got, want)
	}
	check(h.t, h.source.FinishUnsent(h.t.Context(), &target, changes))
}

// TestFailedCallHidesNoDifference makes two equal buckets differ in one way. Their comparison must name the difference,
// and must not pass because one of its calls has failed. The smaller form only refuses calls.
func TestFailedCallHidesNoDifference(t *testing.T) {
	testenv.Medium(t)
	testenv.WithoutRace(t)
	t.Parallel()
	kinds := []failcall.Kind{failcall.Refused, failcall.Unanswered}
	if testenv.Quick() {
		kinds = kinds[:1]
	}
	until := time.Now().Add(time.Hour)
	retain := func(s *site, mode minio.RetentionMode, until time.Time) {
		check(s.t, s.s3.PutObjectRetention(s.ctx, bucket, "key",
			minio.PutObjectRetentionOptions{Mode: &mode, RetainUntilDate: &until, GovernanceBypass: true}))
	}
	tagged := minio.PutObjectOptions{UserTags: map[string]string{"a": "b"}}
	imported := minio.PutObjectOptions{Internal: minio.AdvancedPutOptions{ReplicationRequest: true,
		SourceMTime: time.Now().Add(-time.Hour), SourceETag: strings.Repeat("a", 32)}}
	// ignore makes om forget the waiting changes, as if they had been sent.
	ignore := func(h *handSender) {
		target, changes := h.waiting()
		check(h.t, h.source.FinishUnsent(h.t.Context(), &target, changes))
	}
	for _, c := range []struct {
		name, want string
		versions   bool
		spoil      func(h *handSender, id string)
	}{
		{"a missing copy", "lacks it", true, func(h *handSender, id string) { h.to.remove("key", id) }},
		{"a surplus object", "only the target", true, func(h *handSender, _ string) { h.to.put("more", "x", tagged) }},
		{"a surplus marker", "only the target", true, func(h *handSender, _ string) { h.to.remove("more", "") }},
		{"a surplus object that cannot be listed", "cannot be listed", true, func(h *handSender, _ string) {
			h.to.put("more", "x")
			h.url = h.calls.Proxy(h.t, withoutListings(h.to))
		}},
		{"a missing marker", "lacks it", true, func(h *handSender, _ string) {
			h.from.remove("key", "")
			ignore(h)
		}},
		{"other tags", "other tags", true, func(h *handSender, id string) {
			h.to.tag("key", id, map[string]string{"a": "other"})
		}},
		{"a shorter retention", "weaker locks", true, func(h *handSender, _ string) {
			retain(h.from, minio.Governance, until)
			retain(h.to, minio.Governance, until.Add(-2*time.Second))
			ignore(h)
		}},
		{"a weaker retention", "weaker locks", true, func(h *handSender, _ string) {
			retain(h.from, minio.Compliance, until)
			retain(h.to, minio.Governance, until)
			ignore(h)
		}},
		{"a missing hold", "weaker locks", true, func(h *handSender, _ string) {
			hold := minio.PutObjectLegalHoldOptions{Status: new(minio.LegalHoldEnabled)}
			check(h.t, h.from.s3.PutObjectLegalHold(h.t.Context(), bucket, "key", hold))
			ignore(h)
		}},
		{"other bytes", "other content", false, func(h *handSender, _ string) { h.to.put("key", "forged", tagged) }},
		{"more bytes", "other content", false, func(h *handSender, _ string) { h.to.put("key", "honest+", tagged) }},
		{"other metadata", "other content", false, func(h *handSender, _ string) {
			h.to.put("key", "honest", minio.PutObjectOptions{UserTags: tagged.UserTags, CacheControl: "no-cache"})
		}},
		{"other bytes of an import", "other content", false, func(h *handSender, _ string) {
			h.from.put("key", "honest", imported)
			h.to.put("key", "honest")
			ignore(h)
			check(h.t, h.verify())
			h.to.put("key", "forged")
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			h := newHandSender(t, c.versions)
			id := h.from.put("key", "honest", tagged)
			h.finish()
			check(t, h.verify())
			c.spoil(h, id)
			target, _ := h.waiting()
			for fault := range h.calls.Faults(kinds...) {
				var err error
				fault.During(func() { err = replication.Verify(t.Context(), h.source, target, nil, 0) })
				if err == nil {
					t.Errorf("when %v: got no error, want the difference or the failure", fault)
				} else if !fault.Happened() && !strings.Contains(err.Error(), c.want) {
					t.Errorf("got %v, want an error with %q", err, c.want)
				}
			}
		})
	}
}

func (h *handSender) verify() error {
	target, _ := h.waiting()
	return replication.Verify(h.t.Context(), h.source, target, nil, 0)
}

// withoutListings returns an address of a site at which listings of versions are denied. Unlike a fault, which is a
// 503, a denial is not repeated by minio-go.
func withoutListings(s *site) string {
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(s.url))(s.t))
	proxy.ErrorLog = log.New(io.Discard, "", 0) // a failed comparison cancels its other calls
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("versions") {
			w.WriteHeader(http.StatusForbidden)
		} else {
			proxy.ServeHTTP(w, r)
		}
	}))
	s.t.Cleanup(server.Close)
	return server.URL
}
