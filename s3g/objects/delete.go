package objects

import (
	"net/http"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/payload"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// DeleteObject handles DELETE of an object. It succeeds if the object does not exist.
func (s *Service) DeleteObject(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	key := client.DeleteKey{Key: r.Key, VersionID: r.Query.Get("versionId"),
		BypassGovernance: s.Access.MayBypass(r, on, r.KeyRef())}
	var err error
	if key.Condition, err = request.DeleteCondition(r.Header); err != nil {
		return err
	}
	results, err := s.Store.DeleteObjects(r.Context(), r.BucketRef(), []client.DeleteKey{key}, r.ExpectedOwner(on))
	if err != nil {
		return err
	}
	res := results[0]
	if res.Err != nil {
		return res.Err
	}
	h := w.Header()
	if res.VersionID != "" {
		h["X-Amz-Version-Id"] = []string{res.VersionID}
	}
	if res.DeleteMarker {
		h["X-Amz-Delete-Marker"] = request.TrueValue
	}
	return request.WriteNoContent(w)
}

// DeleteObjects handles POST ?delete: up to 1000 keys, each with its own result.
func (s *Service) DeleteObjects(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	doc, err := readDelete(r)
	if err != nil {
		return err
	}
	// In secure mode, each key is authorized against the bucket. Only a successful lookup of the bucket is cached, so
	// fail now if the bucket is missing, rather than once for every key.
	if s.Access.Secure {
		if _, err := s.Access.BucketOf(r, on); err != nil {
			return err
		}
	}

	outcomes, allowedKeys, err := s.checkDeleteEntries(r, on, doc.Objects)
	if err != nil {
		return err
	}
	results, err := s.deleteKeys(r, on, allowedKeys)
	if err != nil {
		return err
	}
	mergeDeleteResults(r, outcomes, results)

	r.Record.Deleted(outcomes) // for the logs
	return request.WriteXML(w, deleteResult(outcomes, doc.Quiet))
}

// checkDeleteEntries validates and authorizes the entries of a DeleteObjects request. It returns an outcome for every
// entry, with Err set if the entry is refused, and the keys of the entries that may be deleted.
func (s *Service) checkDeleteEntries(r *request.Request, on *request.Resource,
	entries []s3xml.ObjectIdentifier) (outcomes []request.Deletion, allowedKeys []client.DeleteKey, _ error) {
	outcomes = make([]request.Deletion, len(entries))
	for i, entry := range entries {
		// Authorizing many keys can take long, so stop if the client has gone.
		if err := r.Context().Err(); err != nil {
			return nil, nil, err
		}

		key, refusal := parseDeleteEntry(entry)
		if refusal == nil {
			refusal = s.allowDeletion(r, on, &key)
		}
		outcomes[i] = request.Deletion{Key: *entry.Key, VersionID: key.VersionID, Err: refusal}
		if refusal == nil {
			allowedKeys = append(allowedKeys, key)
		}
	}
	return outcomes, allowedKeys, nil
}

// mergeDeleteResults copies the store's results into the outcomes of a DeleteObjects request. Both lists are in the
// order of the request, but results lacks the entries that the gateway has refused.
func mergeDeleteResults(r *request.Request, outcomes []request.Deletion, results []client.DeleteResult) {
	i := 0
	for _, result := range results {
		for outcomes[i].Err != nil { // skip the refused entries
			i++
		}
		switch {
		case result.Err != nil:
			outcomes[i].Err = request.Translate(r, result.Err)
		case result.DeleteMarker:
			outcomes[i].DeleteMarker = true
			outcomes[i].DeleteMarkerVersionID = result.VersionID
		}
		i++
	}
}

// allowDeletion decides whether the caller may delete one of the keys, and sets whether it may bypass a lock.
func (s *Service) allowDeletion(r *request.Request, on *request.Resource, key *client.DeleteKey) *s3err.Error {
	ref := client.KeyRef{BucketRef: r.BucketRef(), Key: key.Key, VersionID: key.VersionID}
	err := s.Access.Allow(r, on, r.Action, ref)
	if err == nil {
		// A condition on the ETag reveals something about the content, so it needs the permission to read.
		err = s.Access.AllowETags(r, on, ref, key.Condition.IfMatch)
	}
	if err != nil {
		return request.Translate(r, err)
	}
	key.BypassGovernance = s.Access.MayBypass(r, on, ref)
	return nil
}

// deleteKeys deletes the keys. Without keys, it only checks that the bucket exists, because a caller who was denied
// every key must not cause a write in om.
func (s *Service) deleteKeys(r *request.Request, on *request.Resource,
	keys []client.DeleteKey) ([]client.DeleteResult, error) {
	if len(keys) == 0 {
		_, err := s.Access.BucketOf(r, on)
		return nil, err
	}
	return s.Store.DeleteObjects(r.Context(), r.BucketRef(), keys, r.ExpectedOwner(on))
}

// readDelete reads and checks the document. As on AWS, the request must have a digest.
func readDelete(r *request.Request) (*s3xml.Delete, error) {
	if !payload.HasDigest(r.Header) {
		return nil, s3err.InvalidRequest.With("Missing required header for this request: Content-MD5")
	}
	req := new(s3xml.Delete)
	if err := request.ReadXML(r, req); err != nil {
		return nil, err
	}
	if len(req.Objects) == 0 {
		return nil, s3err.MalformedXML
	}
	for _, o := range req.Objects {
		if o.Key == nil || *o.Key == "" {
			return nil, s3err.MalformedXML
		}
	}
	return req, nil
}

// parseDeleteEntry checks one <Object> of a DeleteObjects request, and returns its key, version and conditions.
func parseDeleteEntry(o s3xml.ObjectIdentifier) (client.DeleteKey, *s3err.Error) {
	key := client.DeleteKey{Key: *o.Key}
	if o.VersionID != nil {
		key.VersionID = *o.VersionID
	}
	switch {
	case len(*o.Key) > request.MaxKeyBytes:
		return key, s3err.KeyTooLongError
	case key.VersionID != "" && !request.PlausibleVersion(key.VersionID):
		return key, s3err.NoSuchVersion
	case o.Size != nil && *o.Size < 0:
		return key, s3err.InvalidArgument
	}
	if o.ETag != nil {
		key.Condition.IfMatch = request.Etags([]string{*o.ETag})
		if len(key.Condition.IfMatch) != 1 {
			return key, s3err.InvalidArgument
		}
	}
	key.Condition.IfSize = o.Size
	if o.LastModifiedTime != nil {
		var ok bool
		key.Condition.IfModified, ok = request.ConditionTime(*o.LastModifiedTime)
		if !ok {
			return key, s3err.InvalidArgument
		}
	}
	return key, nil
}

// deleteResult returns the response of DeleteObjects. In quiet mode, it lists only the keys that have failed.
func deleteResult(deletions []request.Deletion, quiet bool) *s3xml.DeleteResult {
	res := new(s3xml.DeleteResult)
	for _, o := range deletions {
		switch {
		case o.Err != nil:
			res.Errors = append(res.Errors, s3xml.DeleteError{Key: o.Key, VersionID: o.VersionID, Code: o.Err.Code,
				Message: o.Err.Message})
		case !quiet:
			res.Deleted = append(res.Deleted, o.Deleted)
		}
	}
	return res
}
