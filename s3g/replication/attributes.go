package replication

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// The attributes of a version are what can change: its tags and its lock.

const lockMode, lockUntil = "X-Amz-Object-Lock-Mode", "X-Amz-Object-Lock-Retain-Until-Date"

// retained reports whether the version has a retention that has not ended. Targets refuse a date in the past.
func (v *version) retained() bool {
	return v.Retention != nil && time.Until(v.Retention.Until) > 5*time.Second
}

// addAttributes adds the attributes to the headers of a copy.
func (v *version) addAttributes(h http.Header) {
	if tags := (url.Values{}); len(v.Meta.Tags) > 0 {
		for key, value := range v.Meta.Tags {
			tags.Set(key, value)
		}
		h.Set("X-Amz-Tagging", s3utils.QueryEncode(tags))
	}
	if v.retained() {
		h.Set(lockMode, v.Retention.Mode)
		h.Set(lockUntil, v.Retention.Until.UTC().Format(time.RFC3339Nano))
	}
	if v.LegalHold {
		h.Set(request.LegalHoldHeader, "ON")
	}
}

// sendAttributes sends the attributes of a version that the target has. there are the headers of that copy. It never
// shortens a retention. It does not copy the version onto itself, as MinIO's replication does, because MinIO may then
// write it again without its encryption. A scan replaces neither tags nor a legal hold, but fails if they differ.
func (v *version) sendAttributes(ctx context.Context, there http.Header) (err error) {
	if tagged := len(v.Meta.Tags) > 0 || cmp.Or(there.Get("X-Amz-Tagging-Count"), "0") != "0"; tagged && v.scanned {
		err = v.compareTags(ctx)
	} else if tagged {
		var set []byte
		for key, value := range v.Meta.Tags {
			element, _ := xml.Marshal(struct { // fails only for other types
				XMLName xml.Name `xml:"Tag"`
				tag
			}{tag: tag{key, value}})
			set = append(set, element...)
		}
		err = v.putDocument(ctx, v.replicaHeader(), "tagging", "<Tagging><TagSet>%s</TagSet></Tagging>", set)
	}
	until, _ := time.Parse(time.RFC3339, there.Get(lockUntil)) // zero if there is none
	if r := v.Retention; v.retained() && (r.Until.Sub(until) >= time.Second ||
		(r.Mode == "COMPLIANCE" && there.Get(lockMode) != r.Mode)) {
		h := v.replicaHeader()
		if r.Mode == "COMPLIANCE" && there.Get(lockMode) == "GOVERNANCE" { // a change of the mode needs this
			h.Set("X-Amz-Bypass-Governance-Retention", "true")
		}
		until = slices.MaxFunc([]time.Time{until, r.Until}, time.Time.Compare)
		err = cmp.Or(err, v.putDocument(ctx, h, "retention",
			"<Retention><Mode>%s</Mode><RetainUntilDate>%s</RetainUntilDate></Retention>",
			r.Mode, until.UTC().Format(time.RFC3339Nano)))
	}
	return cmp.Or(err, v.sendLegalHold(ctx, there.Get(request.LegalHoldHeader)))
}

// sendLegalHold sends the legal hold. there is that of the copy: "" if it has never had one, or does not tell.
func (v *version) sendLegalHold(ctx context.Context, there string) error {
	own := "OFF"
	if v.LegalHold {
		own = "ON"
	}
	switch {
	case there == own, !v.LegalHold && !v.LegalHoldOff, v.scanned && there == "" && !v.LegalHold:
		return nil
	case v.scanned && there != "":
		return refusal("the legal hold is " + there + " at the target, which may be newer: set the right one here")
	}
	return v.putDocument(ctx, v.replicaHeader(), "legal-hold", "<LegalHold><Status>%s</Status></LegalHold>", own)
}

func (v *version) putDocument(ctx context.Context, h http.Header, name, format string, values ...any) error {
	doc, query := fmt.Appendf(nil, format, values...), v.query()
	sum := md5.Sum(doc)
	h.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	query.Set(name, "")
	_, err := v.request(ctx, s3client.Request{Method: http.MethodPut, Key: v.key, Query: query, Header: h,
		Body: bytes.NewReader(doc), Size: int64(len(doc))})
	return err
}
