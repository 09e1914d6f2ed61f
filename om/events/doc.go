// Package events delivers bucket notifications to webhooks, files, SQS and message brokers. The state
// machine writes the events, and Dispatcher sends them, in the format of AWS or MinIO, while this om
// leads.
package events
