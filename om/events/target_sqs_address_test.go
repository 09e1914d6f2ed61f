package events

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
)

func TestAddressesOfSQS(t *testing.T) {
	for address, want := range map[string]string{ // the endpoint and the region
		"https://k:s@sqs.eu-west-1.amazonaws.com/123456789012/q": "https://sqs.eu-west-1.amazonaws.com/ eu-west-1",
		"http://sqs.eu-west-2.localstack.test:4566/0/q":          "http://sqs.eu-west-2.localstack.test:4566/ eu-west-2",
		"http://localstack:4566/queue/eu-west-3/0/q":             "http://localstack:4566/ us-east-1",
		"http://goaws:4100/100010001000/q/":                      "http://goaws:4100/ us-east-1",
		"http://elasticmq:9324/queue/q?region=elasticmq":         "http://elasticmq:9324/ elasticmq",
		"http://sqs.example.test/behind/proxy/0/q":               "http://sqs.example.test/behind/proxy/ us-east-1",
	} {
		q, err := parseQueue(address, nil)
		check(t, err)
		if got := q.endpoint + " " + q.region; got != want || q.name != "q" {
			t.Errorf("%s: got %s and the queue %q, want %s and q", address, got, q.name, want)
		}
	}
}

func TestOpenRefusesSQS(t *testing.T) {
	for specs, want := range map[string]string{
		"a=sqs:http://k:hunter2@host/1/q.fifo":                                 "standard queue",
		"a=sqs:http://k:hunter2@host":                                          "ACCOUNT/QUEUE",
		"a=sqs:http://k:hunter2@host/q":                                        "ACCOUNT/QUEUE",
		"a=sqs:http://k:hunter2@host/1/q#x":                                    "ACCOUNT/QUEUE",
		"a=sqs:http://k:hunter2@host/%zz/1/q":                                  "ACCOUNT/QUEUE",
		"a=sqs:http://k:hunter2@host/1/" + strings.Repeat("q", 81):             "ACCOUNT/QUEUE",
		"a=sqs:arn:aws:sqs:us-east-1:1:q":                                      "ACCOUNT/QUEUE",
		"a=sqs://k:hunter2@host/1/q":                                           "ACCOUNT/QUEUE",
		"a=sqs:http://k:hunter2/host/1/q":                                      "host or port",
		"a=sqs:http://:hunter2@host/1/q":                                       "access key",
		"a=sqs:http://k:hunter2@host/1/q?secret=hunter2":                       `no option "secret"`,
		"a=sqs:http://k:hunter2@host/1/q?region=a/b":                           "region",
		"a=sqs:http://k:hunter2@host/1/q?region=":                              "region",
		"a=sqs:https://k:hunter2@sqs.eu-west-1.amazonaws.com/1/q?region=other": "region",
		"a=sqs:https://sqs.eu-west-1.amazonaws.com/1/q":                        "keys",
		"a=https://k:hunter2@host/1/q":                                         "sqs",
		"sqs:http://k:hunter2@host/1/q":                                        "id=sqs:",
		"sqs:http://k:hunter2@host/1/q?region=x":                               "id=sqs:",
		"a=sqs:http://host/1/q q=file:/events":                                 `"q"`,
		"q=file:/events a=sqs:http://host/1/q":                                 `"q"`,
		"a=sqs:http://host/1/q b=sqs:http://host/2/q":                          `"q"`,
	} {
		_, err := Open(strings.Fields(specs), nil)
		if text := fmt.Sprint(err); err == nil || !strings.Contains(text, want) || strings.Contains(text, "hunter2") {
			t.Errorf("%s: got the error %v, want one with %q and without the secret", specs, err, want)
		}
	}
}

func TestARNsOfQueues(t *testing.T) {
	long := strings.Repeat("q", 80)
	config := DefaultConfig()
	config.Targets = []string{"app=sqs:http://goaws:4100/100010001000/uploads", long + "=sqs:http://moto/1/" + long,
		"real=sqs:https://k:s@sqs.eu-west-1.amazonaws.com/111122223333/orders"}
	d, err := New(config, zerolog.Nop(), prometheus.NewRegistry())
	check(t, err)
	const real = "arn:aws:sqs:eu-west-1:111122223333:orders"
	for arn, want := range map[string]string{ // a part of the refusal; "": accepted
		"arn:aws:sqs:us-east-1:100010001000:uploads": "",
		"arn:aws:sqs:elasticmq:000000000000:uploads": "",
		"arn:aws:sqs:us-east-1:123456789012:app":     "",
		"arn:aws:sqs:us-east-1:1:" + long:            "",
		"arn:ozone:s3:::app":                         "",
		"arn:minio:sqs::real:sqs":                    "",
		real:                                         "",
		"arn:aws:sqs:eu-west-1:999999999999:orders":  real,
		"arn:aws:sqs:us-east-1:111122223333:orders":  real,
		"arn:aws:sqs:us-east-1:100010001000:other":   "other=sqs:http://HOST:PORT/100010001000/other",
		"arn:ozone:s3:::other":                       "MINIO_NOTIFY_",
	} {
		if err := d.checkARN(arn); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got the error %v, want %q", arn, err, want)
		}
	}
}
