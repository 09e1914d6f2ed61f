package events

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Goaws is a real emulator of SQS. It is exported for the tests with a whole store.
type Goaws struct {
	Port string
	Kill func()
	t    testing.TB
}

// NewGoaws returns an emulator that has not started yet, or skips the test.
func NewGoaws(t testing.TB) *Goaws {
	if _, err := exec.LookPath("goaws"); err != nil {
		t.Skip("goaws is not installed")
	}
	return &Goaws{Port: freePorts(t, 1)[0], t: t}
}

// Start starts the emulator, without queues.
func (g *Goaws) Start() {
	config := filepath.Join(g.t.TempDir(), "goaws.yaml")
	text := fmt.Sprintf("Local: {Host: localhost, Port: %q, Region: us-east-1, AccountId: '100010001000'}", g.Port)
	check(g.t, os.WriteFile(config, []byte(text), 0o600))
	g.Kill = startProgram(g.t, g.Port, nil, "goaws", "-config", config, "-loglevel", "warn")
}

// URL returns the URL of the queue "uploads".
func (g *Goaws) URL() string { return "http://127.0.0.1:" + g.Port + "/100010001000/uploads" }

// CreateQueue creates the queue "uploads".
func (g *Goaws) CreateQueue() { g.call("CreateQueue", `{"QueueName":"uploads"}`, new(any)) }

// Receive returns the messages that it has not returned before.
func (g *Goaws) Receive() (bodies []string) {
	for {
		var got struct{ Messages []struct{ Body string } }
		g.call("ReceiveMessage", `{"QueueUrl":"`+g.URL()+`","MaxNumberOfMessages":10,"VisibilityTimeout":600}`, &got)
		if len(got.Messages) == 0 {
			return bodies
		}
		for _, m := range got.Messages {
			bodies = append(bodies, m.Body)
		}
	}
}

func (g *Goaws) call(action, body string, result any) {
	req, err := http.NewRequest(http.MethodPost, "http://127.0.0.1:"+g.Port, strings.NewReader(body))
	check(g.t, err)
	req.Close = true
	req.Header.Set("Content-Type", "application/x-amz-json-1.0")
	req.Header.Set("X-Amz-Target", "AmazonSQS."+action)
	resp, err := http.DefaultClient.Do(req)
	check(g.t, err)
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		g.t.Fatalf("%s: got %s, want 200", action, resp.Status)
	}
	check(g.t, json.NewDecoder(resp.Body).Decode(result))
}

func BenchmarkGoaws(b *testing.B) {
	g := NewGoaws(b)
	g.Start()
	g.CreateQueue()
	to := target(b, "sqs:"+g.URL())
	for _, size := range []int{1, to.AtOnce()} {
		b.Run(fmt.Sprint("batch=", size), func(b *testing.B) {
			records := slices.Repeat([]Record{record("ObjectCreated:Put", "key")}, size)
			for b.Loop() {
				check(b, to.Send(b.Context(), records))
			}
			b.ReportMetric(float64(b.N*size)/b.Elapsed().Seconds(), "events/s")
		})
	}
}
