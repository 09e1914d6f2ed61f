package events

import (
	"net/textproto"
	"net/url"
	"strings"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// source is the client that has caused an event of MinIO.
type source struct {
	Host      string `json:"host"`
	Port      string `json:"port"` // always empty, as in MinIO
	UserAgent string `json:"userAgent"`
}

// ofMinIO returns the record with the names and the additional fields of MinIO.
func (r Record) ofMinIO() Record {
	r.EventVersion = "2.0"
	r.EventSource = "minio:s3"
	r.EventName = "s3:" + r.EventName
	r.RequestParameters.PrincipalID = r.event.User
	r.RequestParameters.Region = r.AWSRegion
	r.Source = &source{Host: r.event.ClientAddress, UserAgent: r.event.UserAgent}
	if meta := r.event.Meta; meta != nil {
		r.S3.Object.ContentType = meta.Headers["Content-Type"]
		r.S3.Object.UserMetadata = userMetadata(meta)
	}
	return r
}

// userMetadata returns the metadata, the content headers and the tags of an object, by the names that
// MinIO uses for them.
func userMetadata(m *ompb.KeyMeta) map[string]string {
	all := map[string]string{}
	for name, value := range m.Headers {
		all[strings.ToLower(name)] = value
	}
	for name, value := range m.Metadata {
		all[textproto.CanonicalMIMEHeaderKey("X-Amz-Meta-"+name)] = value
	}
	if len(m.Tags) > 0 {
		tags := url.Values{}
		for key, value := range m.Tags {
			tags.Set(key, value)
		}
		all["X-Amz-Tagging"] = tags.Encode()
	}
	return all
}
