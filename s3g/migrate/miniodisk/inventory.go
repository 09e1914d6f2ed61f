package miniodisk

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
)

// Inventory sums up the metadata of a folder.
type Inventory struct {
	Buckets         []string
	Versions, Bytes int64
	Uploads         int // unfinished multipart uploads
	StrayFiles      int
	FirstStrayFile  string
	// Fingerprint changes with any object, user or setting, but not when the folder is copied. Later releases compare
	// it with a stored value, so it covers only MinIO's own bytes, and its formula must never change.
	Fingerprint uint64 `json:"FingerprintOfFiles"`
	// FormerFingerprint is all that an old inventory has. It also changes with our built-in policies.
	FormerFingerprint uint64 `json:"Fingerprint"`
}

// Matches reports whether the folder is known to be as it was at an earlier inventory.
func (i Inventory) Matches(earlier Inventory) bool {
	if earlier.Fingerprint == 0 {
		return i.FormerFingerprint == earlier.FormerFingerprint
	}
	return i.Fingerprint == earlier.Fingerprint
}

// hashDocument adds one of MinIO's JSON documents to a fingerprint. An unreadable document counts as absent. Dates are
// left out, because scripts commonly repeat the same settings at each start of MinIO.
func hashDocument(fingerprint io.Writer, o Object) {
	var fields map[string]json.RawMessage
	_ = o.decodeJSON(&fields)
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if name != "updatedAt" && name != "UpdateDate" && name != "CreateDate" {
			fmt.Fprintln(fingerprint, o.Key, name, string(fields[name]))
		}
	}
}

// hashBucketMetadata is like hashDocument for the settings of a bucket, including those that no import copies.
func hashBucketMetadata(fingerprint io.Writer, o Object) {
	stored, _ := o.document()
	rest, isKnown := bytes.CutPrefix(stored, []byte(bucketFormat))
	if !isKnown {
		return
	}
	fmt.Fprintln(fingerprint, o.Key)
	d := decoder{rest: rest}
	for name := range d.fields {
		if isDocument := strings.HasSuffix(name, "XML") || strings.HasSuffix(name, "JSON"); !isDocument {
			continue
		}
		if document := d.bytes(); len(document) > 0 {
			fmt.Fprintln(fingerprint, name, string(document))
		}
	}
}

// TakeInventory reads all metadata, and shows each key to visit, including those that cannot be read.
func (f Folder) TakeInventory(ctx context.Context, visit func(bucket string, o Object)) (all Inventory, err error) {
	if all.Buckets, err = f.Buckets(); err != nil {
		return all, err
	}
	fingerprint := xxhash.New()
	hashDocument(fingerprint, f.serverConfig())
	for o := range f.Objects(iamFolder) {
		if isTemporary := strings.HasPrefix(o.Key, "sts/"); !isTemporary {
			hashDocument(fingerprint, o)
		}
	}

	// Whoever needs the users and settings themselves gets their errors.
	users, _ := f.Users()
	serverSettings, _ := f.ServerSettings()
	former := xxhash.New()
	if err := json.NewEncoder(former).Encode([]any{users, serverSettings}); err != nil {
		return all, err
	}

	both := io.MultiWriter(fingerprint, former)
	for _, bucket := range all.Buckets {
		hashBucketMetadata(fingerprint, f.bucketMetadata(bucket))
		if settings, _ := f.BucketSettings(bucket); settings != nil {
			fmt.Fprintln(former, bucket, settings)
		}
		for o := range f.Objects(bucket) {
			if ctx.Err() != nil {
				return all, ctx.Err()
			}
			fmt.Fprintln(both, bucket, o.Key, o.sum)
			if o.IsStray {
				if all.StrayFiles++; all.StrayFiles == 1 {
					all.FirstStrayFile = bucket + "/" + o.Key
				}
				continue
			}
			for _, v := range o.Versions {
				if v.Unsupported == "" {
					all.Versions++
					all.Bytes += v.Size
				}
			}
			visit(bucket, o)
		}
	}
	for o := range f.Objects(SystemFolder + "/multipart") {
		if o.Key != "" && !o.IsStray {
			all.Uploads++
		}
	}
	all.Fingerprint = fingerprint.Sum64()
	all.FormerFingerprint = former.Sum64()
	return all, nil
}
