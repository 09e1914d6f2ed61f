package buckets

import (
	"crypto/rand"
	"maps"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/expiration"
	"github.com/mini-ozone/mini-ozone/s3g/payload"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// The gateway checks and stores lifecycle rules. om's leader applies them.

const transitionMinimumHeader = "X-Amz-Transition-Default-Minimum-Object-Size"

// GetBucketLifecycle handles GET ?lifecycle.
func (s *Service) GetBucketLifecycle(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	doc, err := s.document(r, on, client.DocumentLifecycle, s3err.NoSuchLifecycleConfiguration)
	if err != nil {
		return err
	}
	c, err := expiration.Decode(doc)
	if err != nil {
		return err
	}
	w.Header()[transitionMinimumHeader] = []string{c.TransitionMinimum}
	return request.WriteXML(w, lifecycleDocument(c))
}

// PutBucketLifecycle handles PUT ?lifecycle: it replaces all rules.
func (s *Service) PutBucketLifecycle(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	if !payload.HasDigest(r.Header) {
		return s3err.InvalidRequest.With("Missing required header for this request: Content-MD5")
	}
	doc := new(s3xml.LifecycleConfiguration)
	if err := request.ReadXML(r, doc); err != nil {
		return err
	}
	c, err := lifecycleRules(doc)
	if err != nil {
		return err
	}
	if c.TransitionMinimum, err = transitionMinimum(r.Header); err != nil {
		return err
	}
	content, err := expiration.Encode(c)
	if err != nil {
		return err
	}
	if r.Header[transitionMinimumHeader] != nil { // Ozone's test lc/1 expects the header only if the request has it
		w.Header()[transitionMinimumHeader] = []string{c.TransitionMinimum}
	}
	return s.setDocument(w, r, on, client.DocumentLifecycle, content)
}

// transitionMinimum reads the smallest size of objects that transitions apply to.
func transitionMinimum(h http.Header) (string, error) {
	switch v := h.Get(transitionMinimumHeader); v {
	case "":
		return "all_storage_classes_128K", nil
	case "all_storage_classes_128K", "varies_by_storage_class":
		return v, nil
	default:
		return "", s3err.Argument("x-amz-transition-default-minimum-object-size", request.Text(v),
			"Invalid transition default minimum object size.")
	}
}

// AWS's limits on lifecycle rules.
const (
	maxRules      = 1000
	maxRuleID     = 255
	maxRulePrefix = 1024
	maxKeptNewer  = 100
)

// lifecycleRules checks a document as AWS does and returns its rules.
func lifecycleRules(doc *s3xml.LifecycleConfiguration) (*expiration.Config, error) {
	switch {
	case len(doc.Rules) == 0:
		return nil, s3err.MalformedXML
	case len(doc.Rules) > maxRules:
		return nil, s3err.MalformedXML.WithLimit("%d lifecycle rules", maxRules)
	}
	c := &expiration.Config{}
	ids := map[string]bool{}
	for i := range doc.Rules {
		r, err := lifecycleRule(&doc.Rules[i])
		if err != nil {
			return nil, err
		}
		if ids[r.Id] {
			return nil, s3err.InvalidArgument.With("Rule ID must be unique. Found same ID for more than one rule")
		}
		ids[r.Id] = true
		c.Rules = append(c.Rules, r)
	}
	return c, nil
}

// lifecycleRule checks the XML of one rule and converts it. As on AWS, a rule without an id gets a random one.
func lifecycleRule(x *s3xml.LifecycleRule) (*expiration.Rule, error) {
	r := &expiration.Rule{Id: x.ID, Enabled: x.Status == "Enabled"}
	switch {
	case len(r.Id) > maxRuleID:
		return r, s3err.InvalidArgument.With("ID length should not exceed allowed limit of 255")
	case x.Status != "Enabled" && x.Status != "Disabled":
		return r, s3err.MalformedXML
	case r.Id == "":
		r.Id = rand.Text()
	}
	// The filter comes first, because some actions are refused with some filters.
	for _, read := range []func(*expiration.Rule, *s3xml.LifecycleRule) error{
		readFilter, readExpiration, readNoncurrent, readAbort, refuseTransitions,
	} {
		if err := read(r, x); err != nil {
			return r, err
		}
	}
	expires := x.Expiration != nil || x.NoncurrentVersionExpiration != nil
	if !expires && x.AbortIncompleteMultipartUpload == nil {
		return r, s3err.InvalidRequest.With("At least one action needs to be specified in a rule")
	}
	return r, nil
}

// readFilter reads the filter of a rule: either the older Prefix element of the rule, or a Filter
// with at most one element. As on MinIO, a rule with neither selects all objects.
func readFilter(r *expiration.Rule, x *s3xml.LifecycleRule) error {
	// r also records which form the XML has, because GET must return a rule as it was sent.
	switch {
	case x.Prefix != nil && x.Filter != nil:
		return s3err.MalformedXML
	case x.Filter == nil:
		r.V1Prefix = x.Prefix != nil
		r.NoFilter = x.Prefix == nil
		return readFilterConditions(r, &s3xml.LifecycleConditions{Prefix: x.Prefix})
	case x.Filter.And == nil:
		if countConditions(&x.Filter.LifecycleConditions) > 1 {
			return s3err.MalformedXML
		}
		return readFilterConditions(r, &x.Filter.LifecycleConditions)
	}
	// And joins at least two conditions, and no other condition may stand beside it.
	if countConditions(x.Filter.And) < 2 || countConditions(&x.Filter.LifecycleConditions) > 0 {
		return s3err.MalformedXML
	}
	r.FilterAnd = true
	return readFilterConditions(r, x.Filter.And)
}

// readFilterConditions checks the prefix, the tags and the size limits of a filter, and stores them in rule. It also
// records how they were written, because GET must return a rule as it was sent.
func readFilterConditions(rule *expiration.Rule, filter *s3xml.LifecycleConditions) (err error) {
	if filter.Prefix != nil {
		if len(*filter.Prefix) > maxRulePrefix {
			return s3err.InvalidRequest.With("The maximum size of a prefix is 1024.")
		}
		rule.Prefix = *filter.Prefix
		// <Prefix> is either inside <Filter> or, in the older syntax, directly inside <Rule>. In the latter case, the
		// caller has set V1Prefix.
		rule.HasFilterPrefix = !rule.V1Prefix
	}

	if len(filter.Tags) > 0 {
		if rule.Tags, err = request.TagMap(filter.Tags); err != nil {
			return err
		}
	}
	for _, tag := range filter.Tags {
		rule.TagOrder = append(rule.TagOrder, tag.Key)
	}

	rule.LargerThan, rule.SmallerThan, err = filterSizes(filter.ObjectSizeGreaterThan, filter.ObjectSizeLessThan)
	return err
}

func countConditions(f *s3xml.LifecycleConditions) int {
	return count(f.Prefix != nil, f.ObjectSizeGreaterThan != nil, f.ObjectSizeLessThan != nil) + len(f.Tags)
}

// count returns how many conditions are true.
func count(conditions ...bool) int {
	n := 0
	for _, c := range conditions {
		if c {
			n++
		}
	}
	return n
}

// filterSizes checks and converts the size limits of a filter. nil means that there is no such limit.
func filterSizes(larger, smaller *int64) (above, below *uint64, err error) {
	if larger != nil {
		if *larger < 0 || *larger > request.MaxObject {
			return nil, nil, s3err.InvalidRequest.With(
				"'ObjectSizeGreaterThan' must be a number of bytes between 0 and 5 TB")
		}
		above = new(uint64(*larger))
	}
	if smaller != nil {
		if *smaller < 1 || *smaller > request.MaxObject {
			return nil, nil, s3err.InvalidRequest.With(
				"'ObjectSizeLessThan' must be a number of bytes between 1 and 5 TB")
		}
		below = new(uint64(*smaller))
	}
	hasBoth := above != nil && below != nil
	if hasBoth && *above >= *below {
		return nil, nil, s3err.InvalidRequest.With(
			"'ObjectSizeLessThan' has to be a value greater than 'ObjectSizeGreaterThan'")
	}
	return above, below, nil
}

func filtersBySize(r *expiration.Rule) bool { return r.LargerThan != nil || r.SmallerThan != nil }

// readExpiration reads the action Expiration into r. It has exactly one of Days, Date and ExpiredObjectDeleteMarker.
func readExpiration(r *expiration.Rule, x *s3xml.LifecycleRule) (err error) {
	e := x.Expiration
	if e == nil {
		return nil
	}
	if count(e.Days != nil, e.Date != nil, e.ExpiredObjectDeleteMarker != nil) != 1 {
		return s3err.MalformedXML
	}
	switch {
	case e.Days != nil:
		r.ExpireDays, err = positiveDays(*e.Days, "'Days' for Expiration action must be a positive integer")
	case e.Date != nil:
		r.ExpireDateNs, err = parseMidnight(*e.Date)
	default:
		// Delete markers have no tags and no size to filter by.
		if len(r.Tags) > 0 {
			return s3err.InvalidRequest.With("ExpiredObjectDeleteMarker cannot be specified with Tags.")
		}
		if filtersBySize(r) {
			return s3err.InvalidRequest.With("ExpiredObjectDeleteMarker cannot be specified with Object Size.")
		}
		r.ExpireDeleteMarker = e.ExpiredObjectDeleteMarker
	}
	return err
}

// readNoncurrent reads the action NoncurrentVersionExpiration into r.
func readNoncurrent(r *expiration.Rule, x *s3xml.LifecycleRule) (err error) {
	e := x.NoncurrentVersionExpiration
	if e == nil {
		return nil
	}
	if e.NoncurrentDays == nil && e.NewerNoncurrentVersions == nil { // as on MinIO, one of the two is enough
		return s3err.MalformedXML
	}
	if e.NoncurrentDays != nil {
		r.NoncurrentDays, err = positiveDays(*e.NoncurrentDays,
			"'NoncurrentDays' for NoncurrentVersionExpiration action must be a positive integer")
		if err != nil {
			return err
		}
	}
	r.NoncurrentKeep, err = keptNewer(r, e.NewerNoncurrentVersions)
	return err
}

// keptNewer checks n, the element NewerNoncurrentVersions of a rule, and returns how many noncurrent versions the rule
// keeps; 0 without the element.
func keptNewer(r *expiration.Rule, n *int) (uint32, error) {
	switch {
	case n == nil:
		return 0, nil
	case *n < 1 || *n > maxKeptNewer:
		return 0, s3err.InvalidArgument.With("'NewerNoncurrentVersions' must be a positive integer of at most 100")
	case r.V1Prefix: // the older form of a rule, with a Prefix instead of a Filter
		return 0, s3err.InvalidRequest.With("A Filter must be specified in a rule with 'NewerNoncurrentVersions'.")
	}
	return uint32(*n), nil
}

// readAbort reads the action AbortIncompleteMultipartUpload into r.
func readAbort(r *expiration.Rule, x *s3xml.LifecycleRule) (err error) {
	a := x.AbortIncompleteMultipartUpload
	switch {
	case a == nil:
		return nil
	case a.DaysAfterInitiation == nil:
		return s3err.MalformedXML
	case len(r.Tags) > 0:
		return s3err.InvalidRequest.With("AbortIncompleteMultipartUpload cannot be specified with Tags.")
	case filtersBySize(r):
		return s3err.InvalidRequest.With("AbortIncompleteMultipartUpload cannot be specified with Object Size.")
	}
	r.AbortUploadDays, err = positiveDays(*a.DaysAfterInitiation,
		"'DaysAfterInitiation' for AbortIncompleteMultipartUpload action must be a positive integer")
	return err
}

func positiveDays(n int, complaint string) (uint32, error) {
	if n < 1 || n > math.MaxInt32 {
		return 0, s3err.InvalidArgument.With(complaint)
	}
	return uint32(n), nil
}

// parseMidnight parses a date in ISO 8601 and returns it in nanoseconds since 1970. It must be midnight
// UTC, within the range of such times.
func parseMidnight(s string) (int64, error) {
	for _, layout := range []string{time.RFC3339, time.DateOnly, "2006-01-02T15:04:05"} {
		t, err := time.Parse(layout, s)
		if err != nil {
			continue
		}
		t = t.UTC()
		isMidnight := t.Equal(t.Truncate(24 * time.Hour))
		// The value 0, in 1970, means "no date", and int64 nanoseconds end in 2262.
		inRange := t.Year() >= 1971 && t.Year() <= 2261
		if !isMidnight || !inRange {
			return 0, s3err.InvalidArgument.With("'Date' must be at midnight GMT")
		}
		return t.UnixNano(), nil
	}
	return 0, s3err.MalformedXML
}

// lifecycleDocument converts rules to the XML document.
func lifecycleDocument(c *expiration.Config) *s3xml.LifecycleConfiguration {
	doc := &s3xml.LifecycleConfiguration{}
	for _, r := range c.Rules {
		doc.Rules = append(doc.Rules, ruleElement(r))
	}
	return doc
}

// ruleElement converts a stored rule back to the XML in which it was sent.
func ruleElement(r *expiration.Rule) s3xml.LifecycleRule {
	x := s3xml.LifecycleRule{ID: r.Id, Status: "Disabled"}
	if r.Enabled {
		x.Status = "Enabled"
	}
	if r.V1Prefix {
		x.Prefix = &r.Prefix
	} else if !r.NoFilter {
		x.Filter = filterElement(r)
	}
	switch {
	case r.ExpireDays > 0:
		x.Expiration = &s3xml.LifecycleExpiration{Days: nonZero(r.ExpireDays)}
	case r.ExpireDateNs != 0:
		x.Expiration = &s3xml.LifecycleExpiration{Date: dateText(r.ExpireDateNs)}
	case r.ExpireDeleteMarker != nil:
		x.Expiration = &s3xml.LifecycleExpiration{ExpiredObjectDeleteMarker: r.ExpireDeleteMarker}
	}
	if r.NoncurrentDays > 0 || r.NoncurrentKeep > 0 {
		x.NoncurrentVersionExpiration = &s3xml.NoncurrentExpiration{
			NoncurrentDays: nonZero(r.NoncurrentDays), NewerNoncurrentVersions: nonZero(r.NoncurrentKeep)}
	}
	if r.AbortUploadDays > 0 {
		x.AbortIncompleteMultipartUpload = &s3xml.AbortIncompleteUploads{
			DaysAfterInitiation: nonZero(r.AbortUploadDays),
		}
	}
	return x
}

// nonZero returns nil for 0, which means that the element is absent.
func nonZero(n uint32) *int {
	if n == 0 {
		return nil
	}
	return new(int(n))
}

func dateText(ns int64) *string {
	return new(expiration.Date(ns).Format("2006-01-02T15:04:05.000Z"))
}

// filterElement converts the filter of a stored rule back to the XML in which it was sent.
func filterElement(r *expiration.Rule) *s3xml.LifecycleFilter {
	f := s3xml.LifecycleConditions{
		ObjectSizeGreaterThan: signed(r.LargerThan), ObjectSizeLessThan: signed(r.SmallerThan),
	}
	if r.HasFilterPrefix {
		f.Prefix = &r.Prefix
	}
	keys := r.TagOrder
	if len(keys) == 0 { // a stored rule without TagOrder
		keys = slices.Sorted(maps.Keys(r.Tags))
	}
	for _, k := range keys {
		f.Tags = append(f.Tags, s3xml.Tag{Key: k, Value: new(r.Tags[k])})
	}
	if r.FilterAnd {
		return &s3xml.LifecycleFilter{And: &f}
	}
	return &s3xml.LifecycleFilter{LifecycleConditions: f}
}

func signed(n *uint64) *int64 {
	if n == nil {
		return nil
	}
	return new(int64(*n))
}

// refuseTransitions refuses transitions, which om does not carry out. The error is that of MinIO without a tier.
func refuseTransitions(_ *expiration.Rule, x *s3xml.LifecycleRule) error {
	if len(x.Transitions) == 0 && len(x.NoncurrentVersionTransitions) == 0 {
		return nil
	}
	return s3err.InvalidStorageClass.With("Lifecycle rules cannot change the storage class: leave the transitions " +
		"out. To save space, let the bucket be erasure coded, or copy objects into the class STANDARD_IA.")
}
