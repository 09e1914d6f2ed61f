package replication

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// A rule that this store would not follow as it is written is refused. Otherwise it has the prefix that it names.
func TestWhichRulesAreAccepted(t *testing.T) {
	const on = "<Status>Enabled</Status>"
	const to = "<Destination><Bucket>arn:aws:s3:::copy</Bucket>"
	const end = "</Destination>"
	const tag = "<Tag><Key>a</Key><Value>b</Value></Tag>"
	in := func(element, text string) string { return "<" + element + ">" + text + "</" + element + ">" }
	prefix := in("Prefix", "p/")
	status := func(element, value string) string { return in(element, in("Status", value)) }
	kms := func(value string) string {
		return in("SourceSelectionCriteria", status("SseKmsEncryptedObjects", value))
	}
	targets := []client.Target{{ID: 1, Bucket: "copy"}}
	for rule, want := range map[string]string{
		on + to + end:                                       "prefix ",
		on + prefix + to + end:                              "prefix p/",
		on + in("Filter", prefix) + to + end:                "prefix p/",
		on + in("Filter", in("And", prefix+tag)) + to + end: "prefix p/",
		on + in("Filter", prefix+in("And", tag)) + to + end: "prefix p/",
		on + kms("Enabled") + to + end:                      "prefix ",
		on + to + status("Metrics", "Disabled") + end:       "prefix ",
		on + to + in("StorageClass", "STANDARD_IA") + end:   "prefix ",
		to + end:                           "MalformedXML",
		in("Status", "enabled") + to + end: "MalformedXML",
		on + status("DeleteReplication", "on") + to + end:         "MalformedXML",
		on + status("DeleteMarkerReplication", "1") + to + end:    "MalformedXML",
		on + prefix + in("Filter", prefix) + to + end:             "MalformedXML",
		on + in("Filter", prefix+in("And", prefix)) + to + end:    "MalformedXML",
		on + in("Filter", tag+in("And", tag)) + to + end:          "MalformedXML",
		on + in("Filter", in("Tag", in("Value", "b"))) + to + end: "MalformedXML",
		on + to + in("StorageClass", "A\nB") + end:                "MalformedXML",
		on + kms("Disabled") + to + end:                           "NotImplemented",
		on + to + status("Metrics", "Enabled") + end:              "NotImplemented",
		on + to + in("ReplicationTime", "") + end:                 "NotImplemented",
		on + to + in("AccessControlTranslation", "") + end:        "NotImplemented",
		on + to + in("EncryptionConfiguration", "") + end:         "NotImplemented",
		on + strings.Replace(to, "copy", "other", 1) + end:        "InvalidRequest",
	} {
		rules, err := parseRules([]byte(in("ReplicationConfiguration", in("Rule", rule))), targets)
		got := fmt.Sprint(err)
		if refusal, ok := errors.AsType[*s3err.Error](err); ok {
			got = refusal.Code
		} else if err == nil {
			got = "prefix " + rules[0].Prefix
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", rule, got, want)
		}
	}
}
