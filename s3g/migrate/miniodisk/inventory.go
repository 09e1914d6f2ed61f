package miniodisk

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/cespare/xxhash/v2"
)

// Inventory sums up the metadata of a folder.
type Inventory struct {
	Buckets         []string
	Versions, Bytes int64
	Uploads         int // unfinished multipart uploads
	StrayFiles      int
	FirstStrayFile  string
	// Fingerprint changes with any object, user or setting, but not when the folder is copied.
	Fingerprint uint64
}

// TakeInventory reads all metadata, and shows each key to visit, including those that cannot be read.
func (f Folder) TakeInventory(ctx context.Context, visit func(bucket string, o Object)) (all Inventory, err error) {
	if all.Buckets, err = f.Buckets(); err != nil {
		return all, err
	}
	// Whoever needs the users and settings themselves gets their errors.
	users, _ := f.Users()
	serverSettings, _ := f.ServerSettings()
	fingerprint := xxhash.New()
	if err := json.NewEncoder(fingerprint).Encode([]any{users, serverSettings}); err != nil {
		return all, err
	}
	for _, bucket := range all.Buckets {
		if settings, _ := f.BucketSettings(bucket); settings != nil {
			fmt.Fprintln(fingerprint, bucket, settings)
		}
		for o := range f.Objects(bucket) {
			if ctx.Err() != nil {
				return all, ctx.Err()
			}
			fmt.Fprintln(fingerprint, bucket, o.Key, o.sum)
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
	return all, nil
}
