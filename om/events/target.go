package events

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// publisher is a webhook, a file, a queue or a message broker. It connects when necessary, also after Close.
type publisher interface {
	// publish returns nil when all messages were accepted. After an error, some may have been.
	publish(ctx context.Context, messages []payload) error
	Close()
}

// partial is the error of a publisher that knows how many of the first messages were accepted before it.
type partial struct {
	error
	accepted int
}

func (p *partial) Unwrap() error { return p.error }

// payload is an encoded message.
type payload struct {
	object []byte // name of the object that the message is about; nil: none
	body   []byte
}

// Target sends a message for each record to a publisher. It is not safe for concurrent use.
type Target struct {
	publisher
	kind  string // "webhook", "file", "sqs" or the scheme of a broker's URL
	minio bool   // events use MinIO's format, for programs that were written for it
}

// AtOnce returns how many records to give to Send. A webhook accepts each on its own, so those before a failure
// need not be sent again. SQS gets one request's worth, because the timeout is for all of them.
func (t *Target) AtOnce() int {
	switch t.kind {
	case "webhook":
		return 1
	case "sqs":
		return sqsBatchEntries
	}
	return batchSize
}

// Send sends records in order. After an error, the target may have accepted some.
func (t *Target) Send(ctx context.Context, records []Record) error {
	messages := make([]payload, len(records))
	for i, r := range records {
		body, err := t.encode(r)
		if err != nil {
			return fmt.Errorf("encode event: %w", err)
		}
		messages[i] = payload{[]byte(r.object()), body}
	}
	return t.send(ctx, messages)
}

// encode returns a record as JSON in the format of the target. A file gets the bare record. Webhooks and brokers get it
// in an envelope with the names of the event and the object. SQS gets AWS's envelope, which lacks those.
func (t *Target) encode(r Record) ([]byte, error) {
	if t.minio {
		r = r.ofMinIO()
		r.S3.Object.Key = url.QueryEscape(r.event.Key) // unlike in AWS's format, slashes are escaped too
	}
	if t.kind == "file" {
		return json.Marshal(r)
	}
	if t.kind == "sqs" && !t.minio {
		return json.Marshal(message{Records: []Record{r}})
	}
	return json.Marshal(message{[]Record{r}, "s3:" + r.event.Event, r.object()})
}

// SendRaw sends a test event, which is JSON. There are none in MinIO.
func (t *Target) SendRaw(ctx context.Context, message []byte) error {
	if t.minio {
		return nil
	}
	return t.send(ctx, []payload{{body: message}})
}

// send publishes messages. After an error, the next call connects again.
func (t *Target) send(ctx context.Context, messages []payload) error {
	if err := t.publish(ctx, messages); err != nil {
		t.Close()
		return fmt.Errorf("%s: %w", t.kind, err)
	}
	return nil
}

// id is what ids of targets look like: the last part of an ARN. They are as long as the names of SQS's queues.
var id = regexp.MustCompile(`^[A-Za-z0-9_-]{1,80}$`)

// Open makes the targets of a configuration: "id=webhook:http://host/path", "id=file:/path",
// "id=sqs:http://host/account/queue", or "id=" and the URL of a message broker, such as
// "id=nats://host:4222/subject". With "minio:" after "id=", the target gets events in the format of MinIO. TLS
// connections trust the given authorities; nil means the system's.
//
// The name of an SQS queue becomes a second id, because the state machine files events under the last part of an ARN.
func Open(specs []string, trusted *x509.CertPool) (map[string]*Target, error) {
	targets := map[string]*Target{}
	for i, spec := range specs {
		name, where, ok := strings.Cut(spec, "=")
		if !ok || !id.MatchString(name) { // then name may be an address with a password
			return nil, fmt.Errorf("notification target number %d: want id=webhook:URL, id=file:PATH, id=sqs:URL or "+
				"id=BROKER://HOST/NAME, with an id of up to 80 letters, digits, - and _", i+1)
		}
		if targets[name] != nil {
			return nil, fmt.Errorf("notification target %q is there twice", name)
		}
		t, err := open(where, trusted)
		if err != nil {
			return nil, fmt.Errorf("notification target %q: %w", name, err)
		}
		targets[name] = t
	}
	for _, name := range slices.Sorted(maps.Keys(targets)) {
		s, isSQS := targets[name].publisher.(*sqsTarget)
		if !isSQS || s.name == name {
			continue
		}
		if targets[s.name] != nil {
			return nil, fmt.Errorf("notification target %q: another target or its queue is also named %q, so the "+
				"queue's ARN would name both: rename one of them", name, s.name)
		}
		// Each id has a sender of its own, and a Target is not safe for concurrent use.
		second := *targets[name]
		second.publisher = new(*s)
		targets[s.name] = &second
	}
	return targets, nil
}

// open returns the target for an address such as "webhook:http://host/path" or "nats://host/subject". The prefix
// "minio:" selects MinIO's format of events.
func open(where string, trusted *x509.CertPool) (t *Target, err error) {
	t = &Target{}
	where, t.minio = strings.CutPrefix(where, "minio:")
	var rest string
	t.kind, rest, _ = strings.Cut(where, ":")
	switch t.kind {
	case "webhook":
		t.publisher, err = newWebhook(rest, trusted)
	case "file":
		t.publisher, err = newFile(rest)
	case "sqs":
		t.publisher, err = newSQS(rest, trusted)
	case "nats", "tls":
		t.publisher, err = newNATS(where, trusted)
	case "kafka", "kafkas":
		t.publisher, err = newKafka(where, trusted)
	case "amqp", "amqps":
		t.publisher, err = newAMQP(where, trusted)
	case "mqtt", "mqtts":
		t.publisher, err = newMQTT(where, trusted)
	default:
		err = fmt.Errorf("%q is none of webhook, file, sqs, nats, kafka, amqp and mqtt", t.kind)
	}
	return t, err
}
