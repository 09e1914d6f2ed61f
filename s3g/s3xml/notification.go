package s3xml

import "encoding/xml"

// NotificationConfiguration is the body of the notification operations, in requests and responses.
type NotificationConfiguration struct {
	XMLName        xml.Name           `xml:"http://s3.amazonaws.com/doc/2006-03-01/ NotificationConfiguration"`
	Topics         []NotificationRule `xml:"TopicConfiguration"`
	Queues         []NotificationRule `xml:"QueueConfiguration"`
	CloudFunctions []NotificationRule `xml:"CloudFunctionConfiguration"`
	EventBridge    *struct{}          `xml:"EventBridgeConfiguration"` // events for AWS's event bus
}

// NotificationRule sends events to a topic, a queue or a function.
type NotificationRule struct {
	ID       string             `xml:"Id,omitempty"`
	Topic    string             `xml:"Topic,omitempty"`
	Queue    string             `xml:"Queue,omitempty"`
	Function string             `xml:"CloudFunction,omitempty"`
	Events   []string           `xml:"Event"`
	Filter   NotificationFilter `xml:"Filter,omitempty"`
}

// NotificationFilter selects objects by their keys. It contains a rule for the prefix, the suffix, or both.
type NotificationFilter struct {
	Rules []FilterRule `xml:"S3Key>FilterRule"`
}

// FilterRule is a rule for the prefix or the suffix.
type FilterRule struct {
	Name  string `xml:"Name"`
	Value string `xml:"Value"`
}
