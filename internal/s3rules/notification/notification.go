// Package notification evaluates AWS's bucket notification configurations, which define which
// events of a bucket are sent to which targets
// (https://docs.aws.amazon.com/AmazonS3/latest/userguide/EventNotifications.html). The gateway
// reads and writes the configurations. om's state machine uses them to find the targets of an
// event.
package notification

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Kinds of configurations, named after the kinds of targets in AWS. Here each kind can have any target.
const (
	Topic         = "Topic"
	Queue         = "Queue"
	CloudFunction = "CloudFunction"
)

// The configuration of a bucket in the form in which om stores it. Each of its targets is a rule, which
// sends the events of some objects to a target.
type (
	Config = ompb.Notification
	Rule   = ompb.NotificationTarget
)

// Encode returns the content of a bucket's notification document.
func Encode(c *Config) ([]byte, error) { return proto.MarshalOptions{Deterministic: true}.Marshal(c) }

// Decode is the inverse of Encode.
func Decode(content []byte) (*Config, error) {
	c := new(Config)
	if err := proto.Unmarshal(content, c); err != nil {
		return nil, fmt.Errorf("decode notification configuration: %w", err)
	}
	return c, nil
}

// Target returns the id of the target that an ARN names, "" if arn is invalid. The id is the last
// part, or in ARNs of MinIO, such as arn:minio:sqs::ID:webhook, the fifth.
func Target(arn string) string {
	parts := strings.Split(arn, ":")
	if len(parts) < 6 || parts[0] != "arn" { // arn:partition:service:region:account:resource
		return ""
	}
	partition := parts[1]
	service := parts[2]
	if partition == "" || service == "" {
		return ""
	}
	if partition == "minio" {
		return parts[4]
	}
	return parts[len(parts)-1]
}

// AccountOfQueue returns the account in the ARN of an SQS queue, arn:aws:sqs:REGION:ACCOUNT:NAME. For any other ARN,
// also MinIO's arn:minio:sqs:..., ok is false.
func AccountOfQueue(arn string) (account string, ok bool) {
	parts := strings.Split(arn, ":")
	if len(parts) != 6 || !strings.HasPrefix(arn, "arn:aws") || parts[2] != "sqs" {
		return "", false
	}
	return parts[4], true
}

func ofMinIO(arn string) bool { return strings.HasPrefix(arn, "arn:minio:") }

// Wants reports whether the rule matches an event (without s3:) of a key.
func Wants(r *Rule, event, key string) bool {
	if !strings.HasPrefix(key, r.Prefix) || !strings.HasSuffix(key, r.Suffix) {
		return false
	}
	return slices.ContainsFunc(r.Events, func(e string) bool { return covers(strings.TrimPrefix(e, "s3:"), event) })
}

// covers reports whether pattern matches event. It is an event, or a group of events that ends in "*".
func covers(pattern, event string) bool {
	group, all := strings.CutSuffix(pattern, "*")
	if all {
		return strings.HasPrefix(event, group)
	}
	return pattern == event
}

// Overlap reports whether both rules can match the same event of the same key, which AWS does not allow. Rules with
// ARNs of MinIO overlap only if they are the same: its users send one event to several targets.
func Overlap(a, b *Rule) bool {
	if ofMinIO(a.Arn) && ofMinIO(b.Arn) {
		sameKeys := a.Prefix == b.Prefix && a.Suffix == b.Suffix
		sameFilter := sameKeys && slices.Equal(a.Events, b.Events)
		return sameFilter && a.Arn == b.Arn
	}
	prefixesOverlap := strings.HasPrefix(a.Prefix, b.Prefix) || strings.HasPrefix(b.Prefix, a.Prefix)
	suffixesOverlap := strings.HasSuffix(a.Suffix, b.Suffix) || strings.HasSuffix(b.Suffix, a.Suffix)
	if !prefixesOverlap || !suffixesOverlap {
		return false
	}
	for _, x := range a.Events {
		for _, y := range b.Events {
			// Either event may be a group: "s3:ObjectCreated:*" covers "s3:ObjectCreated:Put".
			if covers(x, strings.TrimSuffix(y, "*")) || covers(y, strings.TrimSuffix(x, "*")) {
				return true
			}
		}
	}
	return false
}

// Known reports whether S3 defines this event, or this group of events with "*". If arn is a MinIO ARN, it
// can also be an event that only MinIO has.
func Known(event, arn string) bool {
	kindAndName, ok := strings.CutPrefix(event, "s3:")
	if !ok {
		return false
	}
	kind, name, hasName := strings.Cut(kindAndName, ":")
	names, ok := events[kind]
	if ofMinIO(arn) && minioEvents[kind] != nil {
		names = slices.Concat(names, minioEvents[kind])
		ok = true
	}
	if !ok {
		return false
	}
	if len(names) == 0 { // such as s3:LifecycleTransition, unlike s3:ObjectCreated:Put
		return !hasName
	}
	return name == "*" || slices.Contains(names, name)
}

// events lists all S3 events, by group. Configurations may contain events that never occur in
// this store.
var events = map[string][]string{
	"ReducedRedundancyLostObject": nil,
	"ObjectCreated":               {"Put", "Post", "Copy", "CompleteMultipartUpload"},
	"ObjectRemoved":               {"Delete", "DeleteMarkerCreated"},
	"ObjectRestore":               {"Post", "Completed", "Delete"},
	"Replication": {"OperationFailedReplication", "OperationNotTracked", "OperationMissedThreshold",
		"OperationReplicatedAfterThreshold"},
	"LifecycleTransition": nil,
	"IntelligentTiering":  nil,
	"ObjectAcl":           {"Put"},
	"LifecycleExpiration": {"Delete", "DeleteMarkerCreated"},
	"ObjectTagging":       {"Put", "Delete"},
}

// minioEvents lists the MinIO events that S3 does not have. They never occur in this store, but scripts
// name them together with others.
var minioEvents = map[string][]string{
	"ObjectAccessed":               {"Get", "Head", "GetRetention", "GetLegalHold", "Attributes"},
	"ObjectCreated":                {"PutRetention", "PutLegalHold", "PutTagging", "DeleteTagging"},
	"ObjectRemoved":                {"NoOP", "DeleteAllVersions"},
	"ObjectTransition":             {"Failed", "Complete"},
	"Replication":                  {"OperationCompletedReplication"},
	"LifecycleDelMarkerExpiration": {"Delete"},
	"Scanner":                      {"ManyVersions", "LargeVersions", "BigPrefix"},
	"BucketCreated":                {"*"},
	"BucketRemoved":                {"*"},
}

// The events that om's state machine creates.
const (
	CreatedPut       = "ObjectCreated:Put"
	CreatedPost      = "ObjectCreated:Post"
	CreatedCopy      = "ObjectCreated:Copy"
	CreatedMultipart = "ObjectCreated:CompleteMultipartUpload"
	RemovedDelete    = "ObjectRemoved:Delete"
	RemovedMarker    = "ObjectRemoved:DeleteMarkerCreated"
	ExpiredDelete    = "LifecycleExpiration:Delete"
	ExpiredMarker    = "LifecycleExpiration:DeleteMarkerCreated"
	TaggingPut       = "ObjectTagging:Put"
	TaggingDelete    = "ObjectTagging:Delete"
	ACLPut           = "ObjectAcl:Put"
)
