package replication

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/versionid"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// refusal is a reason why a version cannot be sent, which another attempt would not change.
type refusal string

func (r refusal) Error() string { return string(r) }

// version is a version that is being sent.
type version struct {
	*sender
	client.Object
	key     string
	id      string // at the target; "" if it gets no versions
	date    time.Time
	class   string
	scanned bool // it has not changed here, so it must not replace what may be newer at the target
}

// send makes a version at the target what it is here now. It returns the number of bytes that it has sent. Every
// request that it sends can be repeated, also after its response was lost.
func (s *sender) send(ctx context.Context, change client.Unsent) (sent int64, err error) {
	t := s.target.Load()
	if _, selected := t.Selects(change.Key, nil, true); !selected { // the rules have changed
		return 0, nil
	}
	ref := client.KeyRef{BucketRef: t.Source, Key: change.Key, VersionID: change.VersionID}
	o, err := s.Store.GetObject(ctx, ref, "")
	absent := storage.Absent(err) && !(o.DeleteMarker && t.Versions)
	if errors.Is(err, ozerr.BucketNotFound) || (o.Bucket.ID != 0 && o.Bucket.ID != t.SourceID) {
		return 0, nil // the bucket was deleted, and its changes are dropped
	} else if err != nil && !storage.Absent(err) {
		return 0, err
	}
	v := &version{sender: s, Object: o, key: change.Key, id: versionid.Dashed(change.VersionID),
		date: cmp.Or(change.Date, o.Modified), scanned: change.Scanned}
	if !t.Versions { // if the target has versions of its own, the last request must decide which one is current
		v.date = time.Now()
	}
	var selected bool
	v.class, selected = t.Selects(v.key, o.Meta.Tags, o.DeleteMarker)
	// The rule may have changed since the deletion, perhaps in order to save the copy.
	ofKeys, ofVersions := t.SendsDeletions(v.key)
	removes := change.Removed && (ofVersions || (ofKeys && !t.Versions))
	if (absent && !removes) || (!absent && (!selected || (o.DeleteMarker && !ofKeys))) {
		return 0, nil
	}
	switch err := v.checkKey(ctx); {
	case absent && errors.Is(err, errOtherKey):
		return 0, nil
	case err != nil:
		return 0, err
	case absent:
		return 0, v.remove(ctx)
	case o.DeleteMarker:
		return 0, v.addMarker(ctx)
	}
	return v.sendObject(ctx, change)
}

const errOtherKey = refusal("the target takes this key for another one")

// checkKey asks the target about a key that MinIO changes without an error, so that a request would replace or delete
// another object. It drops a slash at the beginning, and takes its own mark for folders for a slash.
func (v *version) checkKey(ctx context.Context) error {
	slash, mark := strings.HasPrefix(v.key, "/"), strings.HasSuffix(v.key, "__XLDIR__")
	if !slash && !mark {
		return nil
	}
	upload, h, err := v.beginUpload(ctx, url.Values{}, nil)
	if err != nil {
		return err
	}
	if v.abort(ctx, upload); (slash && !strings.HasPrefix(upload.Key, "/")) ||
		(mark && (upload.Key != v.key || strings.HasPrefix(h.Get("Server"), "MinIO"))) {
		return errOtherKey
	}
	return nil
}

func (v *version) sendObject(ctx context.Context, change client.Unsent) (sent int64, err error) {
	if !change.Written {
		switch there, err := v.head(ctx); {
		case s3client.Status(err) == http.StatusNotFound:
		case err != nil:
			return 0, fmt.Errorf("the target does not say what it has with this key: %w", err)
		case v.isCopy(there):
			return 0, v.sendAttributes(ctx, there)
		case v.id != "" && v.id != "null":
			// Somebody has replaced one of the two under its id, and the target's may be the only true one.
			return 0, refusal("the target has other content with the id of this version")
		case v.newerThere(there):
			if err := v.compareContent(ctx, there); err != nil {
				return 0, err
			}
			return 0, v.sendAttributes(ctx, there)
		}
	}
	if err = v.copy(ctx); err == nil {
		return v.Size, nil
	}
	// An earlier attempt may have succeeded. MinIO does not replace a version, and a lock may forbid it.
	if status := s3client.Status(err); v.id != "" &&
		(status == http.StatusPreconditionFailed || status == http.StatusForbidden) {
		if there, err := v.head(ctx); err == nil && v.isCopy(there) {
			return 0, v.sendAttributes(ctx, there)
		}
	}
	return 0, err
}

func (v *version) query() url.Values {
	if v.id == "" {
		return url.Values{}
	}
	return url.Values{"versionId": {v.id}}
}

// replicaHeader returns the headers that tell Mini Ozone and MinIO not to replicate a change. Other stores ignore them.
func (v *version) replicaHeader() http.Header {
	h := http.Header{api.ReplicationHeader: {"true"}, api.ReplicaHeader: {"true"}}
	if v.id != "" {
		h.Set("X-Amz-Replication-Status", "REPLICA")
	}
	return h
}

// datedHeader is replicaHeader for requests that write a version or a delete marker.
func (v *version) datedHeader() http.Header {
	h := v.replicaHeader()
	h.Set(api.SourceDateHeader, v.date.UTC().Format(time.RFC3339Nano))
	if v.ETag != "" {
		h.Set(api.SourceETagHeader, v.ETag)
	}
	return h
}

// notProxied returns the header without which MinIO asks its own targets, such as this store, for what it lacks.
func notProxied() http.Header { return http.Header{"X-Minio-Source-Proxy-Request": {"false"}} }

func (v *version) head(ctx context.Context) (http.Header, error) {
	return v.request(ctx, s3client.Request{Method: http.MethodHead, Key: v.key, Query: v.query(), Header: notProxied()})
}

// remove deletes the version at the target, or the key if it gets no versions.
func (v *version) remove(ctx context.Context) error {
	h := v.replicaHeader()
	if v.id == "" {
		h = v.datedHeader()
	}
	_, err := v.request(ctx, s3client.Request{Method: http.MethodDelete, Key: v.key, Query: v.query(), Header: h})
	switch minio.ToErrorResponse(err).Code {
	case "NoSuchKey", "NoSuchVersion", "XMinioInvalidObjectName": // it does not have it, or cannot
		return nil
	}
	return err
}

// addMarker adds the delete marker unless the target has it. MinIO removes a marker that it gets a second time.
func (v *version) addMarker(ctx context.Context) error {
	switch _, err := v.head(ctx); s3client.Status(err) {
	case http.StatusMethodNotAllowed:
		return nil
	case http.StatusNotFound:
	default:
		return cmp.Or[error](err, refusal("at the target, an object has the id of this delete marker"))
	}
	h := v.datedHeader()
	h.Set(api.SourceMarkerHeader, "true")
	_, err := v.request(ctx, s3client.Request{Method: http.MethodDelete, Key: v.key, Query: v.query(), Header: h})
	if err != nil {
		return err
	}
	// While its versioning is suspended, MinIO answers with success and stores nothing.
	switch _, err = v.head(ctx); s3client.Status(err) {
	case http.StatusMethodNotAllowed:
		return nil
	case http.StatusNotFound:
		return refusal("the target has not kept the delete marker: is its versioning suspended?")
	}
	return cmp.Or[error](err, refusal("at the target, an object has the id of this delete marker"))
}
