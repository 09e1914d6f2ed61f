package events

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// amqpTarget publishes a persistent message for each record to an exchange of an AMQP 0.9.1 server,
// such as RabbitMQ. An event counts as delivered when the server has confirmed the message and had a
// queue for it.
type amqpTarget struct {
	*broker
	exchange, routingKey string
	mandatory            bool // messages that no queue gets are not delivered
	durable, autoDelete  bool // of an exchange that the target creates

	socket   net.Conn // nil: not connected
	conn     *amqp.Connection
	channel  *amqp.Channel
	returned chan amqp.Return // messages for which there is no queue
}

// newAMQP takes amqp://host:5672/vhost?exchange=NAME&routing_key=KEY, or amqps:// with TLS. With
// "exchange_type" the exchange is created if it does not exist, and "durable" and "auto_deleted" are
// its properties. With mandatory=false, events that no queue gets are lost.
func newAMQP(address string, trusted *x509.CertPool) (publisher, error) {
	b, err := parseBroker(address, trusted,
		"exchange", "routing_key", "exchange_type", "durable", "auto_deleted", "mandatory")
	if err != nil {
		return nil, err
	}
	t := &amqpTarget{
		broker:     b,
		exchange:   b.options.Get("exchange"),
		routingKey: b.options.Get("routing_key"),
	}
	if t.mandatory, err = boolOption(b.options, "mandatory", true); err != nil {
		return nil, err
	}
	if t.durable, err = boolOption(b.options, "durable", true); err != nil {
		return nil, err
	}
	if t.autoDelete, err = boolOption(b.options, "auto_deleted", false); err != nil {
		return nil, err
	}
	if t.exchange == "" && t.routingKey == "" {
		return nil, errors.New("AMQP needs the option exchange, or routing_key with the name of a queue")
	}
	return t, nil
}

// publish returns when the server has confirmed all messages.
func (t *amqpTarget) publish(ctx context.Context, messages []payload) error {
	if t.conn != nil && t.conn.IsClosed() {
		t.Close()
	}
	if err := t.connect(ctx); err != nil {
		return err
	}
	return closeOnCancel(ctx, t.socket, func() error { return t.send(ctx, messages) })
}

// connect dials the server and opens an AMQP session, unless the target has a socket already. After an error, the
// target must be closed before the next attempt, because the socket may remain set.
func (t *amqpTarget) connect(ctx context.Context) (err error) {
	if t.socket != nil {
		return nil
	}
	if t.socket, err = t.dial(ctx); err != nil {
		return err
	}
	// The handshake in t.open takes no context, so it is interrupted by closing the socket if ctx ends.
	return closeOnCancel(ctx, t.socket, t.open)
}

// open logs in over t.socket, and opens an AMQP channel on which the broker confirms each message. If the target's
// options name an exchange type, it also declares the exchange.
func (t *amqpTarget) open() (err error) {
	user := t.user
	password := t.password
	if user == "" {
		user, password = "guest", "guest" // as in RabbitMQ's URLs
	}
	t.conn, err = amqp.Open(t.socket, amqp.Config{
		SASL: []amqp.Authentication{&amqp.PlainAuth{Username: user, Password: password}}, Vhost: cmp.Or(t.path, "/"),
		Heartbeat: 10 * time.Second,
	})
	if err != nil {
		return err
	}
	if t.channel, err = t.conn.Channel(); err != nil {
		return err
	}
	if exchangeType := t.options.Get("exchange_type"); exchangeType != "" {
		const internal, noWait = false, false
		if err := t.channel.ExchangeDeclare(t.exchange, exchangeType, t.durable, t.autoDelete, internal, noWait,
			nil); err != nil {
			return err
		}
	}
	// The server returns the messages that no queue takes. send looks for them here.
	t.returned = t.channel.NotifyReturn(make(chan amqp.Return, batchSize))
	const noWait = false
	return t.channel.Confirm(noWait)
}

func (t *amqpTarget) send(ctx context.Context, messages []payload) error {
	const immediate = false
	confirmations := make([]*amqp.DeferredConfirmation, len(messages))
	for i, m := range messages {
		var err error
		confirmations[i], err = t.channel.PublishWithDeferredConfirmWithContext(ctx,
			t.exchange, t.routingKey, t.mandatory, immediate,
			amqp.Publishing{ContentType: "application/json", DeliveryMode: amqp.Persistent, Body: m.body})
		if err != nil {
			return err
		}
	}
	for _, c := range confirmations {
		confirmed, err := c.WaitContext(ctx)
		if err != nil {
			return err
		}
		if !confirmed {
			return errors.New("the server did not accept a message")
		}
	}
	select {
	case r, ok := <-t.returned: // the server returns a message before it confirms it, so there is no need to wait
		if ok {
			return fmt.Errorf("no queue gets the messages of exchange %q with routing key %q: %s",
				t.exchange, t.routingKey, r.ReplyText)
		}
	default:
	}
	return nil
}

// Close closes the connection.
func (t *amqpTarget) Close() {
	if t.conn != nil {
		_ = t.conn.CloseDeadline(time.Now().Add(time.Second)) // fails if the connection is broken
	}
	if t.socket != nil {
		_ = t.socket.Close()
	}
	t.socket = nil
	t.conn = nil
	t.channel = nil
}
