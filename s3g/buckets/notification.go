package buckets

import (
	"cmp"
	"crypto/rand"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// The gateway checks and stores notification configurations. om checks the targets and delivers
// the events.

// AWS's limits on notification configurations.
const (
	maxNotifications = 100
	maxFilterValue   = 1024 // bytes, like the longest key
)

// GetBucketNotification handles GET ?notification. Without notifications the response is an empty
// configuration.
func (s *Service) GetBucketNotification(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	doc, err := s.document(r, on, client.DocumentNotification, nil)
	if err != nil {
		return err
	}
	c, err := notification.Decode(doc)
	if err != nil {
		return err
	}
	return request.WriteXML(w, notificationDocument(c))
}

// PutBucketNotification handles PUT ?notification. An empty document disables notifications.
func (s *Service) PutBucketNotification(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	doc := new(s3xml.NotificationConfiguration)
	if err := request.ReadXML(r, doc); err != nil {
		return err
	}
	c, err := notificationRules(doc)
	if err != nil {
		return err
	}
	var content []byte
	if len(c.Targets) > 0 {
		if content, err = notification.Encode(c); err != nil {
			return err
		}
	}
	return s.setDocument(w, r, on, client.DocumentNotification, content)
}

// notificationRules checks a document as AWS does and returns its rules.
func notificationRules(doc *s3xml.NotificationConfiguration) (*notification.Config, error) {
	if doc.EventBridge != nil {
		return nil, s3err.NotImplemented.With("EventBridgeConfiguration is not implemented.")
	}
	c := &notification.Config{}
	if len(doc.Topics)+len(doc.Queues)+len(doc.CloudFunctions) > maxNotifications {
		return nil, s3err.InvalidArgument.With("The number of notification configurations exceeds the limit of 100.")
	}
	var errs []error
	add := func(kind, arn string, r s3xml.NotificationRule) {
		c.Targets = append(c.Targets, &notification.Rule{Id: r.ID, Kind: kind, Arn: arn, Events: r.Events})
		errs = append(errs, checkAndCompleteRule(c, len(c.Targets)-1, r.Filter.Rules))
	}
	for _, t := range doc.Topics {
		add(notification.Topic, t.Topic, t)
	}
	for _, q := range doc.Queues {
		add(notification.Queue, q.Queue, q)
	}
	for _, f := range doc.CloudFunctions {
		add(notification.CloudFunction, f.Function, f)
	}
	return c, cmp.Or(errs...) // the first error
}

// checkAndCompleteRule checks the rule c.Targets[i], also for conflicts with the rules before it. It completes the rule
// with the key filter and, if it has no id, with a random one.
func checkAndCompleteRule(c *notification.Config, i int, filter []s3xml.FilterRule) error {
	r := c.Targets[i]
	if r.Arn == "" || len(r.Events) == 0 {
		return s3err.MalformedXML
	}
	if notification.Target(r.Arn) == "" {
		return s3err.Argument("arn", r.Arn, "The ARN could not be parsed")
	}
	if _, isQueue := notification.AccountOfQueue(r.Arn); isQueue && strings.HasSuffix(r.Arn, ".fifo") {
		return s3err.Argument("Queue", r.Arn, "FIFO SQS queues are not supported.")
	}
	for _, e := range r.Events {
		if !notification.Known(e, r.Arn) {
			return s3err.Argument("Event", e, "The event '"+e+"' is not supported for notifications")
		}
	}
	r.Id = cmp.Or(r.Id, rand.Text())
	if utf8.RuneCountInString(r.Id) > maxRuleID {
		return s3err.InvalidArgument.With("ID length should not exceed allowed limit of 255")
	}
	if err := readKeyFilter(r, filter); err != nil {
		return err
	}
	for _, other := range c.Targets[:i] {
		if other.Id == r.Id {
			return s3err.InvalidArgument.With("Same ID used for multiple configurations. IDs must be unique")
		}
		if notification.Overlap(other, r) {
			return s3err.InvalidArgument.With(
				"Configurations overlap. Configurations on the same bucket cannot share a common event type.")
		}
	}
	return nil
}

// readKeyFilter checks the prefix and the suffix by which a notification selects keys, and stores them in rule.
func readKeyFilter(rule *notification.Rule, filters []s3xml.FilterRule) error {
	var seen []string
	for _, filter := range filters {
		name := strings.ToLower(filter.Name)
		switch {
		case name != "prefix" && name != "suffix":
			return s3err.Argument("FilterRule.Name", filter.Name, "filter rule name must be either prefix or suffix")
		case slices.Contains(seen, name):
			return s3err.Argument("FilterRule.Name",
				filter.Name, "Cannot specify more than one "+name+" rule in a filter.")
		case len(filter.Value) > maxFilterValue:
			return s3err.Argument("FilterRule.Value", filter.Value,
				"Size of filter rule value cannot exceed 1024 bytes in UTF-8 representation")
		}
		seen = append(seen, name)

		if name == "prefix" {
			rule.Prefix = filter.Value
		} else {
			rule.Suffix = filter.Value
		}
		rule.FilterNames = append(rule.FilterNames, filter.Name) // GET returns the client's spelling and order
	}
	return nil
}

// notificationDocument converts rules to the XML document.
func notificationDocument(c *notification.Config) *s3xml.NotificationConfiguration {
	doc := &s3xml.NotificationConfiguration{}
	for _, r := range c.Targets {
		rule := s3xml.NotificationRule{ID: r.Id, Events: r.Events, Filter: keyFilter(r)}
		switch r.Kind {
		case notification.Topic:
			rule.Topic = r.Arn
			doc.Topics = append(doc.Topics, rule)
		case notification.Queue:
			rule.Queue = r.Arn
			doc.Queues = append(doc.Queues, rule)
		default:
			rule.Function = r.Arn
			doc.CloudFunctions = append(doc.CloudFunctions, rule)
		}
	}
	return doc
}

// keyFilter returns the filter of a rule as it was sent.
func keyFilter(r *notification.Rule) (f s3xml.NotificationFilter) {
	values := map[string]string{"prefix": r.Prefix, "suffix": r.Suffix}
	names := r.FilterNames
	// FilterNames has the client's spelling and order. For a stored rule without it, the names that have a value are
	// listed.
	if len(names) == 0 {
		names = slices.DeleteFunc([]string{"prefix", "suffix"}, func(name string) bool { return values[name] == "" })
	}
	for _, name := range names {
		f.Rules = append(f.Rules, s3xml.FilterRule{Name: name, Value: values[strings.ToLower(name)]})
	}
	return f
}
