package s3import

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/s3g/payload"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// properties are all that a version has besides its content and what listings show. A copy states all of them, and
// a comparison compares all of them. Storage classes and ACLs are not among them, because they have a different
// meaning in every store.
type properties struct {
	fixed     http.Header // can only be set when a version is written
	checksum  checksum
	tags      map[string]string
	tagged    bool // the store says that there are tags
	retention retention
	legalHold bool
	replica   bool   // an import or a replication has written the version, not a client
	modified  string // the header Last-Modified, for conditions
}

// checksum is a checksum of the content. Its value ends with -N if it is one of the checksums of N parts.
type checksum struct{ algorithm, value string }

func (c checksum) composite() bool { return strings.Contains(c.value, "-") }

// retention is the zero value if there is none.
type retention struct {
	mode  minio.RetentionMode
	until time.Time
}

// at returns r, unless it ends within a minute after now. It then protects nothing for long, and may be refused.
func (r retention) at(now time.Time) retention {
	if r.until.Before(now.Add(time.Minute)) {
		return retention{}
	}
	return r
}

const (
	metadataPrefix   = "X-Amz-Meta-"
	checksumPrefix   = "X-Amz-Checksum-"
	lockMode         = "X-Amz-Object-Lock-Mode"
	lockUntil        = "X-Amz-Object-Lock-Retain-Until-Date"
	legalHold        = "X-Amz-Object-Lock-Legal-Hold"
	encryption       = "X-Amz-Server-Side-Encryption"
	encryptionKey    = encryption + "-Aws-Kms-Key-Id"
	encryptionDetail = encryption + "-Context"
)

// fixedHeaders are the fixed properties besides the user's metadata.
var fixedHeaders = []string{
	"Cache-Control", "Content-Disposition", "Content-Encoding", "Content-Language", "Content-Type", "Expires",
	"X-Amz-Website-Redirect-Location", encryption, encryptionKey, encryptionDetail,
}

// propertiesOf returns the properties in the response to a GET or HEAD, which has no tags.
func propertiesOf(h http.Header) properties {
	p := properties{
		fixed: http.Header{}, tagged: cmp.Or(h.Get("X-Amz-Tagging-Count"), "0") != "0",
		legalHold: h.Get(legalHold) == "ON", replica: h.Get("X-Amz-Replication-Status") == "REPLICA",
		modified: h.Get("Last-Modified"),
	}
	for name, values := range h {
		if strings.HasPrefix(name, metadataPrefix) || (slices.Contains(fixedHeaders, name) && values[0] != "") {
			p.fixed.Set(name, strings.Join(values, ","))
		}
	}
	for _, algorithm := range payload.Algorithms() {
		if value := h.Get(checksumPrefix + algorithm); value != "" {
			p.checksum = checksum{algorithm, value}
		}
	}
	if until, err := time.Parse(time.RFC3339, h.Get(lockUntil)); err == nil {
		p.retention = retention{minio.RetentionMode(h.Get(lockMode)), until}
	}
	return p
}

// addTo adds the properties to the headers of a write, except for the checksum.
func (p *properties) addTo(h http.Header) {
	maps.Copy(h, p.fixed)
	if r := p.retention.at(time.Now()); r.mode != "" {
		h.Set(lockMode, string(r.mode))
		h.Set(lockUntil, r.until.UTC().Format(time.RFC3339Nano))
	}
	if p.legalHold {
		h.Set(legalHold, "ON")
	}
	if len(p.tags) > 0 {
		tags := url.Values{}
		for name, value := range p.tags {
			tags.Set(name, value)
		}
		h.Set("X-Amz-Tagging", tags.Encode())
	}
}

// fixedDifferences names the fixed properties in which a copy is not like the original p. The copy may have a
// checksum or an encryption that the original lacks, because the destination or its bucket adds them.
func (p *properties) fixedDifferences(other *properties) (names []string) {
	all := maps.Clone(other.fixed)
	maps.Copy(all, p.fixed)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		added := p.fixed[name] == nil && (name == "Content-Type" || strings.HasPrefix(name, encryption))
		if !added && name != encryptionDetail && meaning(p.fixed, name) != meaning(other.fixed, name) {
			names = append(names, strings.ToLower(name))
		}
	}
	if p.checksum.value != "" && p.checksum != other.checksum {
		names = append(names, "checksum")
	}
	return names
}

// meaning returns the value of a header in a form that does not depend on how a store spells it.
func meaning(h http.Header, name string) string {
	value := h.Get(name)
	if name == "Content-Encoding" { // aws-chunked describes an upload, and only some stores keep it
		return strings.Trim(strings.ReplaceAll(value, "aws-chunked", ""), ", ")
	}
	if decoded, err := new(mime.WordDecoder).DecodeHeader(value); err == nil {
		value = decoded
	}
	return fmt.Sprint(len(h[name]), value) // an empty value is not a missing one
}

// properties reads the properties of a version without its tags. The error is errChanged if the version is gone.
func (s *store) properties(ctx context.Context, bucket, key string, v version) (properties, error) {
	r := request{Method: http.MethodHead, Bucket: bucket, Key: key, Query: v.query(),
		Header: http.Header{"X-Amz-Checksum-Mode": {"ENABLED"}}}
	h, err := s.Send(ctx, r)
	if v.marker && s3client.Status(err) == http.StatusMethodNotAllowed {
		err = nil
	}
	return propertiesOf(h), orChanged(err)
}

// confirmLocks returns an error if a version in s may have a lock that p lacks. Stores silently omit the headers of
// locks for a key that may not read them, and refuse only the request for the lock itself.
func (b *bucketImport) confirmLocks(ctx context.Context, s *store, key string, v version, p *properties) error {
	for name, shown := range map[string]bool{"retention": p.retention.mode != "", "legal-hold": p.legalHold} {
		if shown || !b.locked {
			continue
		}
		query := url.Values{name: {""}}
		maps.Copy(query, v.query())
		_, err := s.Send(ctx, request{Method: http.MethodGet, Bucket: b.name, Key: key, Query: query})
		if s3client.Status(err) == http.StatusForbidden {
			e := minio.ToErrorResponse(err)
			e.Message = "The key for " + s.URL + " needs s3:GetObjectRetention and s3:GetObjectLegalHold."
			return e
		} else if status := s3client.Status(err); err != nil &&
			status != http.StatusNotFound && status != http.StatusBadRequest { // no lock
			return err
		}
	}
	return nil
}

// readTags adds the tags of a version to p.
func (s *store) readTags(ctx context.Context, bucket, key string, v version, p *properties) error {
	tags, err := s.Core.GetObjectTagging(ctx, bucket, key, minio.GetObjectTaggingOptions{VersionID: v.id})
	if err != nil {
		return fmt.Errorf("read the tags: %w", orChanged(err))
	}
	p.tags = tags.ToMap()
	return nil
}
