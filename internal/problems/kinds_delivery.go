// Problems of the delivery of events, the audit log and access logs.

package problems

// The kinds of this file.
const (
	DeliveryFailing Kind = "delivery-failing"
	RecordsDropped  Kind = "records-dropped"
)

var deliveryEntries = [...]Entry{{
	Kind:     DeliveryFailing,
	Severity: Warning,
	Title:    "Events or access logs cannot be delivered",
	Meaning: "The store keeps trying. It drops events beyond mini.om.notification.backlog, and access logs after " +
		"an hour.",
	Advice: Say("Bring the target back, or correct mini.om.notification.targets or the logging configuration of the " +
		"bucket. What waits is then delivered within a minute. To retire a target, start once with " +
		"NAME=file:/tmp/events in its place."),
	Causes: []Kind{StoreFull},
}, {
	Kind:     RecordsDropped,
	Severity: Warning,
	Title:    "Events or log records were dropped",
	Meaning:  "Their target will never get them. Dropped audit records are in the log of the gateway.",
	Advice: Say("Make sure that the target works and keeps up, and tell those who rely on it. This warning ends an " +
		"hour after the last loss."),
}}
