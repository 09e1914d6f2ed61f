package events

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// timeFormat is how events write times.
const timeFormat = "2006-01-02T15:04:05.000Z"

// Record is one event, as
// https://docs.aws.amazon.com/AmazonS3/latest/userguide/notification-content-structure.html
// has it.
type Record struct {
	EventVersion      string            `json:"eventVersion"`
	EventSource       string            `json:"eventSource"`
	AWSRegion         string            `json:"awsRegion"`
	EventTime         string            `json:"eventTime"`
	EventName         string            `json:"eventName"`
	UserIdentity      identity          `json:"userIdentity"`
	RequestParameters requestParameters `json:"requestParameters"`
	ResponseElements  responseElements  `json:"responseElements"`
	S3                entity            `json:"s3"`
	Source            *source           `json:"source,omitempty"` // only for MinIO

	event *ompb.EventInfo
}

type identity struct {
	PrincipalID string `json:"principalId"`
}

type requestParameters struct {
	SourceIPAddress string `json:"sourceIPAddress"`
	PrincipalID     string `json:"principalId,omitempty"` // only for MinIO
	Region          string `json:"region,omitempty"`      // likewise
}

type responseElements struct {
	RequestID string `json:"x-amz-request-id"`
	ID2       string `json:"x-amz-id-2"`
}

type entity struct {
	SchemaVersion   string `json:"s3SchemaVersion"`
	ConfigurationID string `json:"configurationId"`
	Bucket          bucket `json:"bucket"`
	Object          object `json:"object"`
}

type bucket struct {
	Name          string   `json:"name"`
	OwnerIdentity identity `json:"ownerIdentity"`
	ARN           string   `json:"arn"`
}

// object includes the size and ETag only if the object exists now.
type object struct {
	Key       string  `json:"key"` // escaped as in a query, except slashes: a space is a plus
	Size      *uint64 `json:"size,omitempty"`
	ETag      string  `json:"eTag,omitempty"`
	VersionID string  `json:"versionId,omitempty"`
	Sequencer string  `json:"sequencer"` // of two events of a key the later one's is greater

	ContentType  string            `json:"contentType,omitempty"`  // only for MinIO
	UserMetadata map[string]string `json:"userMetadata,omitempty"` // likewise
}

// NewRecord makes the record of an event; buckets are in that region.
func NewRecord(e *ompb.EventInfo, region string) Record {
	r := Record{
		EventVersion: "2.1", EventSource: "aws:s3", AWSRegion: region,
		EventTime: time.Unix(0, e.TimeNs).UTC().Format(timeFormat), EventName: e.Event,
		UserIdentity:      identity{e.User},
		RequestParameters: requestParameters{SourceIPAddress: e.ClientAddress},
		ResponseElements:  responseElements{e.RequestId, e.RequestId},
		S3: entity{
			SchemaVersion: "1.0", ConfigurationID: e.ConfigId,
			Bucket: bucket{Name: e.Bucket, OwnerIdentity: identity{e.BucketOwner}, ARN: "arn:aws:s3:::" + e.Bucket},
			Object: object{
				Key:       strings.ReplaceAll(url.QueryEscape(e.Key), "%2F", "/"),
				VersionID: e.VersionId, Sequencer: fmt.Sprintf("%016X%08X", e.Index, e.Ordinal),
			},
		},
		event: e,
	}
	// As in AWS, creations and removals have the version 2.1 of the format, and the other groups have 2.3.
	group, _, _ := strings.Cut(e.Event, ":")
	switch group {
	case "LifecycleExpiration":
		r.EventVersion = "2.3"
		r.UserIdentity.PrincipalID = "s3.amazonaws.com"
	case "ObjectRemoved": // the object is gone, so the record has no size and no ETag
	case "ObjectCreated":
		r.S3.Object.Size = &e.Size
		r.S3.Object.ETag = e.Etag
	default:
		r.EventVersion = "2.3"
		r.S3.Object.Size = &e.Size
		r.S3.Object.ETag = e.Etag
	}
	return r
}

// message is what webhooks, queues and message brokers get. It may carry the names of the event and the object, as in
// MinIO. It has only one record, because many programs read only the first.
type message struct {
	Records   []Record `json:"Records"`
	EventName string   `json:"EventName,omitempty"`
	Key       string   `json:"Key,omitempty"`
}

// object returns the name of the object that the event is about: bucket/key.
func (r *Record) object() string { return r.event.Bucket + "/" + r.event.Key }

// testEvent is what AWS sends when a bucket begins to notify.
type testEvent struct {
	Service   string `json:"Service"`
	Event     string `json:"Event"`
	Time      string `json:"Time"`
	Bucket    string `json:"Bucket"`
	RequestID string `json:"RequestId"`
	HostID    string `json:"HostId"`
}

// TestEvent is the message that says that a bucket begins to notify a target.
func TestEvent(name, requestID string, at time.Time) []byte {
	b, _ := json.Marshal(testEvent{ // strings only: no error is possible
		Service:   "Amazon S3",
		Event:     "s3:TestEvent",
		Time:      at.UTC().Format(timeFormat),
		Bucket:    name,
		RequestID: requestID,
		HostID:    requestID,
	})
	return b
}
