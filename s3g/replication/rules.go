package replication

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// Configuration is the document of PutBucketReplication. Role is stored, and has no meaning here.
type Configuration struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ReplicationConfiguration"`
	Role    string   `xml:"Role"`
	Rules   []rule   `xml:"Rule"`
}

type rule struct {
	ID          string      `xml:"ID,omitempty"`
	Priority    int         `xml:"Priority"`
	Status      string      `xml:"Status"`
	Prefix      *string     `xml:"Prefix"` // the first form of rules has no filter
	Filter      *filter     `xml:"Filter"`
	Markers     *toggle     `xml:"DeleteMarkerReplication"`
	Deletes     *toggle     `xml:"DeleteReplication"` // MinIO's
	Existing    *toggle     `xml:"ExistingObjectReplication"`
	Selection   *selection  `xml:"SourceSelectionCriteria"`
	Destination destination `xml:"Destination"`
}

// filter selects objects. mc sends all of its elements, also empty ones.
type filter struct {
	Prefix string       `xml:"Prefix"`
	Tag    *tag         `xml:"Tag"`
	And    *conjunction `xml:"And"`
}

type conjunction struct {
	Prefix string `xml:"Prefix"`
	Tags   []tag  `xml:"Tag"`
}

type tag struct {
	Key   string `xml:"Key"`
	Value string `xml:"Value"`
}

type selection struct {
	ReplicaChanges *toggle `xml:"ReplicaModifications"`
	Encrypted      *toggle `xml:"SseKmsEncryptedObjects"`
}

type destination struct {
	Bucket       string `xml:"Bucket"`
	StorageClass string `xml:"StorageClass,omitempty"`
	// These are refused unless they are off.
	Metrics *metrics  `xml:"Metrics"`
	Time    *struct{} `xml:"ReplicationTime"`
	Account *struct{} `xml:"Account"`
	Owner   *struct{} `xml:"AccessControlTranslation"`
	Key     *struct{} `xml:"EncryptionConfiguration"`
}

type metrics struct {
	Status    string    `xml:"Status"`
	Threshold *struct{} `xml:"EventThreshold"`
}

type toggle struct {
	Status string `xml:"Status"`
}

const enabled, disabled = "Enabled", "Disabled"

func (t *toggle) on() bool { return t != nil && t.Status == enabled }

// isValid reports whether the toggle is absent, empty, or has a known status.
func (t *toggle) isValid() bool {
	return t == nil || slices.Contains([]string{"", enabled, disabled}, t.Status)
}

func toggleOf(on bool) *toggle {
	if on {
		return &toggle{enabled}
	}
	return &toggle{disabled}
}

// ARN returns the name of a target in rules, in MinIO's form.
func ARN(t client.Target) string { return fmt.Sprintf("arn:minio:replication::%d:%s", t.ID, t.Bucket) }

// Find returns the target that an ARN names: the one with this ARN, or for arn:aws:s3:::NAME the only one whose bucket
// has this name.
func Find(targets []client.Target, arn string) (client.Target, error) {
	found := slices.DeleteFunc(slices.Clone(targets), func(t client.Target) bool {
		return arn != ARN(t) && arn != "arn:aws:s3:::"+t.Bucket
	})
	if len(found) != 1 {
		return client.Target{}, s3err.InvalidRequest.Withf(
			"%d targets of the bucket have the name %.200q, and not one. "+
				`An administrator registers and lists targets with "ozone replicate".`, len(found), arn)
	}
	return found[0], nil
}

// parseRules returns the rules in a document, the one with the highest priority first.
func parseRules(doc []byte, targets []client.Target) (rules []client.ReplicationRule, err error) {
	var c Configuration
	if err := s3xml.Unmarshal(doc, &c); err != nil {
		return nil, err
	}
	if len(c.Rules) == 0 || len(c.Rules) > 1000 {
		return nil, s3err.MalformedXML.With("A replication configuration has 1 to 1000 rules.")
	}
	slices.SortStableFunc(c.Rules, func(a, b rule) int { return cmp.Compare(b.Priority, a.Priority) })
	for i, r := range c.Rules {
		if r.ID != "" && slices.ContainsFunc(c.Rules[:i], func(other rule) bool { return other.ID == r.ID }) {
			return nil, s3err.InvalidRequest.With("Rule Id must be unique.")
		}
		if err := r.check(); err != nil {
			return nil, err
		}
		t, err := Find(targets, r.Destination.Bucket)
		if err != nil {
			return nil, err
		}
		rules = append(rules, r.toStoredRule(t.ID))
	}
	return rules, nil
}

// check returns the S3 error for a rule that is malformed, or that asks for an unsupported feature.
func (r *rule) check() error {
	switch {
	case !r.hasValidStatuses():
		return s3err.MalformedXML.With("A Status must be Enabled or Disabled.")
	case r.Status == "" || !r.hasValidFilter():
		return s3err.MalformedXML.With("A rule needs a Status, and can have one prefix and one value for each tag.")
	case r.Destination.hasUnsupported():
		return s3err.NotImplemented.With("A Destination can only have a Bucket and a StorageClass.")
	case r.excludesKMSObjects():
		return s3err.NotImplemented.With("Objects with SSE-KMS are always replicated: leave the element out.")
	case !isClassName(r.Destination.StorageClass):
		return s3err.MalformedXML.With("The StorageClass is not valid.")
	}
	return nil
}

// hasValidStatuses reports whether every Status element in the rule's XML has a valid value. The rule itself has such
// an element, and so does each of its optional features.
func (r *rule) hasValidStatuses() bool {
	wholeRule := &toggle{Status: r.Status}
	statuses := []*toggle{wholeRule, r.Markers, r.Deletes, r.Existing}
	if r.Selection != nil {
		statuses = append(statuses, r.Selection.ReplicaChanges, r.Selection.Encrypted)
	}
	for _, status := range statuses {
		if !status.isValid() { // an absent element is nil, which is valid
			return false
		}
	}
	return true
}

// excludesKMSObjects reports whether the rule explicitly turns off the replication of objects encrypted with SSE-KMS.
func (r *rule) excludesKMSObjects() bool {
	if r.Selection == nil || r.Selection.Encrypted == nil {
		return false
	}
	return !r.Selection.Encrypted.on()
}

// isClassName reports whether s has the form of a storage class, such as STANDARD_IA, or is empty.
func isClassName(s string) bool {
	const allowed = "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"
	return strings.Trim(s, allowed) == "" && len(s) <= 64
}

// hasValidFilter reports whether the rule has at most one prefix, and its tags have different keys that are not empty.
func (r *rule) hasValidFilter() bool {
	f := r.Filter
	if f == nil {
		return true
	}
	if r.Prefix != nil { // S3's legacy Prefix element cannot be combined with a Filter
		return false
	}
	andHasPrefix := f.And != nil && f.And.Prefix != ""
	if f.Prefix != "" && andHasPrefix {
		return false
	}
	seen := map[string]bool{}
	for _, t := range f.tags() {
		if t.Key == "" || seen[t.Key] {
			return false
		}
		seen[t.Key] = true
	}
	return true
}

// hasUnsupported reports whether the destination asks for more than a bucket and a storage class.
func (d destination) hasUnsupported() bool {
	if d.Metrics != nil && d.Metrics.Status != disabled {
		return true
	}
	isPresent := func(element *struct{}) bool { return element != nil }
	return slices.ContainsFunc([]*struct{}{d.Time, d.Account, d.Owner, d.Key}, isPresent)
}

func (f *filter) tags() []tag {
	all := slices.Clone(cmp.Or(f.And, &conjunction{}).Tags)
	if f.Tag != nil && *f.Tag != (tag{}) {
		all = append(all, *f.Tag)
	}
	return all
}

// keyPrefix returns the prefix of the keys that the rule selects. The XML can have it in the rule itself, in Filter,
// or in Filter's And.
func (r *rule) keyPrefix() string {
	switch {
	case r.Filter != nil && r.Filter.And != nil:
		return cmp.Or(r.Filter.Prefix, r.Filter.And.Prefix)
	case r.Filter != nil:
		return r.Filter.Prefix
	case r.Prefix != nil:
		return *r.Prefix
	}
	return ""
}

// toStoredRule converts the rule to the form that om stores. id is that of the target to which the rule sends.
func (r *rule) toStoredRule(id uint64) client.ReplicationRule {
	f := cmp.Or(r.Filter, &filter{})
	// AWS's first form of rules has neither Filter nor DeleteMarkerReplication, and replicates delete markers.
	isFirstForm := r.Filter == nil && r.Markers == nil
	out := client.ReplicationRule{
		Target:         id,
		Disabled:       r.Status != enabled,
		Prefix:         r.keyPrefix(),
		StorageClass:   r.Destination.StorageClass,
		Deletes:        r.Deletes.on(),
		Existing:       r.Existing.on(),
		DeleteMarkers:  r.Markers.on() || isFirstForm,
		ReplicaChanges: r.Selection != nil && r.Selection.ReplicaChanges.on(),
		Tags:           map[string]string{},
	}
	for _, t := range f.tags() {
		out.Tags[t.Key] = t.Value
	}
	return out
}
