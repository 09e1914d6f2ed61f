package events

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
)

// Events and passwords go only to a broker whose certificate is trusted, unless the options say otherwise.
func TestCertificateOfABroker(t *testing.T) {
	b := startMQTT(t)
	_, trusted, _ := strings.Cut(b.path, "?")
	for options, want := range map[string]bool{"": false, "verify=true": false, "verify=false": true, trusted: true} {
		err := sendKeys(t, target(t, "mqtts://ozone:secret@"+b.address+"/buckets/events?"+options), "a")
		if got := err == nil; got != want {
			t.Errorf("with %q: got the error %v, want a delivery: %t", options, err, want)
		}
	}
}

func TestMechanismsOfKafka(t *testing.T) {
	for option, mechanism := range map[string]string{"": "PLAIN", "plain": "PLAIN", "scram-sha-256": "SCRAM-SHA-256"} {
		cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "events"), kfake.EnableSASL(),
			kfake.Superuser(mechanism, "ozone", "secret"))
		check(t, err)
		t.Cleanup(cluster.Close)
		to := target(t, "kafka://ozone:secret@"+cluster.ListenAddrs()[0]+"/events?sasl="+option)
		if err := sendKeys(t, to, "a"); err != nil {
			t.Errorf("sasl=%s: got %v, want no error", option, err)
		}
	}
}
