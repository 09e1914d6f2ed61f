package events

import (
	"net"
	"strings"
	"testing"

	"github.com/eclipse/paho.mqtt.golang/packets"
)

func TestMQTTReportsAnUnknownRefusal(t *testing.T) {
	s := startServer(t, func(_ *server, c net.Conn) {
		defer c.Close()
		if _, err := packets.ReadPacket(c); err != nil {
			return
		}
		refusal := packets.NewControlPacket(packets.Connack).(*packets.ConnackPacket)
		refusal.ReturnCode = 135 // "not authorized" in MQTT 5
		_ = refusal.Write(c)
	})
	err := target(t, "mqtt://"+s.l.Addr().String()+"/events").SendRaw(testContext(t), []byte("{}"))
	if err == nil || !strings.Contains(err.Error(), "code 135") {
		t.Errorf("got the error %v, want a refusal with code 135", err)
	}
}
