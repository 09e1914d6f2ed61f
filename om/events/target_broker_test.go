package events

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"log/slog"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	mochi "github.com/mochi-mqtt/server/v2"
	"github.com/mochi-mqtt/server/v2/hooks/auth"
	"github.com/mochi-mqtt/server/v2/listeners"
	"github.com/mochi-mqtt/server/v2/packets"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

// certificate returns the TLS configuration of a test server, and a file with its certificate.
func certificate(t *testing.T) (*tls.Config, string) {
	t.Helper()
	s := httptest.NewTLSServer(nil)
	defer s.Close()
	path := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	return &tls.Config{Certificates: s.TLS.Certificates}, path
}

// testBroker is a message broker with the user ozone, whose password is secret.
type testBroker struct {
	scheme, address, path string
	got                   func() []string // the messages
	restart               func()          // breaks the connections
}

// await returns the messages when there are n, or after a minute. The MQTT broker acknowledges before it delivers.
func (b testBroker) await(n int) []string {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	got := b.got()
	for began := time.Now(); len(got) < n && time.Since(began) < time.Minute; <-tick.C {
		got = b.got()
	}
	return got
}

// startKafka starts a Kafka broker with TLS.
func startKafka(t *testing.T) testBroker {
	config, ca := certificate(t)
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "events"), kfake.TLS(config),
		kfake.EnableSASL(), kfake.Superuser("SCRAM-SHA-512", "ozone", "secret"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	got := func() (out []string) {
		k := target(t, "kafkas://ozone:secret@"+c.ListenAddrs()[0]+"/events?sasl=scram-sha-512&cacertfile="+ca).publisher.(*kafkaTarget)
		client, err := kgo.NewClient(append(k.options, kgo.ConsumeTopics("events"))...)
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for len(out) < 3 && ctx.Err() == nil {
			client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { out = append(out, string(r.Key)+" "+string(r.Value)) })
		}
		return out
	}
	return testBroker{"kafkas", c.ListenAddrs()[0], "/events?sasl=scram-sha-512&cacertfile=" + ca, got, func() {}}
}

// startMQTT starts an MQTT broker with TLS.
func startMQTT(t *testing.T) testBroker {
	config, ca := certificate(t)
	s := mochi.New(&mochi.Options{InlineClient: true, Logger: slog.New(slog.DiscardHandler)})
	rules := &auth.Ledger{Auth: auth.AuthRules{{Username: "ozone", Password: "secret", Allow: true}}}
	l := listeners.NewTCP(listeners.Config{ID: "tcp", Address: "127.0.0.1:0", TLSConfig: config})
	if err := errors.Join(s.AddHook(new(auth.Hook), &auth.Options{Ledger: rules}), s.AddListener(l), s.Serve()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	var mu sync.Mutex
	var messages []string
	err := s.Subscribe("buckets/#", 1, func(_ *mochi.Client, _ packets.Subscription, p packets.Packet) {
		mu.Lock()
		defer mu.Unlock()
		messages = append(messages, p.TopicName+" "+string(p.Payload))
	})
	if err != nil {
		t.Fatal(err)
	}
	got := func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(messages)
	}
	restart := func() {
		for _, c := range s.Clients.GetAll() {
			if !c.Net.Inline {
				c.Stop(errors.New("restart"))
			}
		}
	}
	return testBroker{"mqtts", l.Address(), "/buckets/events?cacertfile=" + ca, got, restart}
}

func startAMQP(t *testing.T) testBroker {
	s := startServer(t, new(amqpServer).serve)
	return testBroker{"amqp", s.l.Addr().String(), "/?exchange=&routing_key=queue", s.messages, s.drop}
}

// Brokers get a message for each event, in order, also after they have broken the connection. A wrong
// password is an error that does not show it.
func TestBrokers(t *testing.T) {
	for name, start := range map[string]func(*testing.T) testBroker{"kafka": startKafka, "mqtt": startMQTT, "amqp": startAMQP} {
		t.Run(name, func(t *testing.T) {
			b := start(t)
			good := target(t, b.scheme+"://ozone:secret@"+b.address+b.path)
			if err := good.Send(testContext(t), []Record{record("ObjectCreated:Put", "a b"), record("ObjectRemoved:Delete", "a b")}); err != nil {
				t.Fatal(err)
			}
			b.await(2) // otherwise a message on the next connection could overtake them inside the broker
			b.restart()
			for err := errors.New("not sent"); err != nil; err = good.SendRaw(testContext(t), []byte("{}")) {
				if testContext(t).Err() != nil {
					t.Fatal(err)
				}
			}
			got := b.await(3)
			if len(got) != 3 {
				t.Fatalf("got %d messages, want 3: %v", len(got), got)
			}
			if want := `"EventName":"s3:ObjectCreated:Put","Key":"bkt/a b"}`; !strings.Contains(got[0], want) {
				t.Errorf("the first message %q lacks %s", got[0], want)
			}
			if want := `"eventName":"ObjectRemoved:Delete"`; !strings.Contains(got[1], want) {
				t.Errorf("the second message %q lacks %s", got[1], want)
			}
			if !strings.HasSuffix(got[2], " {}") {
				t.Errorf("the message after the restart is %q, want the body {}", got[2])
			}
			bad := target(t, b.scheme+"://ozone:wrong-password@"+b.address+b.path)
			if err := bad.SendRaw(testContext(t), []byte("{}")); err == nil {
				t.Error("sending with a wrong password succeeded, want an error")
			} else if strings.Contains(err.Error(), "wrong-password") {
				t.Errorf("with a wrong password: got %v, want an error without the password", err)
			}
		})
	}
}

// A broker that does not respond holds up a target only until the context ends.
func TestSilentBrokers(t *testing.T) {
	a := new(amqpServer)
	a.silent.Store(true)
	confirming := startServer(t, a.serve)
	mute := startServer(t, func(*server, net.Conn) {})
	for _, address := range []string{
		"kafka://" + mute.l.Addr().String() + "/events", "mqtt://" + mute.l.Addr().String() + "/events",
		"amqp://" + mute.l.Addr().String() + "/?exchange=events", "amqp://ozone:secret@" + confirming.l.Addr().String() + "/?exchange=events",
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		began := time.Now()
		if err := target(t, address).SendRaw(ctx, []byte("{}")); err == nil {
			t.Errorf("%s: sending succeeded, want an error", address)
		}
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("%s: sending took %s, want at most 5s", address, took)
		}
		cancel()
	}
}
