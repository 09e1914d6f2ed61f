package events

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
)

// amqpServer does as much of an AMQP 0.9.1 server as a publisher sees. There is no maintained one in Go.
type amqpServer struct {
	unroutable atomic.Bool // no queue gets the messages
	silent     atomic.Bool // messages are not confirmed
	full       atomic.Bool // messages are rejected
}

// amqpConn is one connection.
type amqpConn struct {
	net.Conn
	r         *bufio.Reader
	mandatory bool // the flag of the message that is being published
	transient bool // that message would not survive a restart of the server
}

// method sends a method frame.
func (c *amqpConn) method(channel, class, id uint16, args ...[]byte) {
	payload := binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(nil, class), id)
	c.frame(1, channel, append(payload, bytes.Join(args, nil)...))
}

func (c *amqpConn) frame(kind byte, channel uint16, payload []byte) {
	b := binary.BigEndian.AppendUint16([]byte{kind}, channel)
	b = append(binary.BigEndian.AppendUint32(b, uint32(len(payload))), payload...)
	_, _ = c.Write(append(b, 0xCE))
}

// read returns the next frame.
func (c *amqpConn) read() (kind byte, channel uint16, payload []byte, err error) {
	var head [7]byte
	if _, err = io.ReadFull(c.r, head[:]); err != nil {
		return
	}
	payload = make([]byte, binary.BigEndian.Uint32(head[3:])+1)
	_, err = io.ReadFull(c.r, payload)
	return head[0], binary.BigEndian.Uint16(head[1:]), payload[:len(payload)-1], err
}

func long(s string) []byte { return append(binary.BigEndian.AppendUint32(nil, uint32(len(s))), s...) }

func short(s string) []byte { return append([]byte{byte(len(s))}, s...) }

// cutShort returns the short string at the start of b, and the rest.
func cutShort(b []byte) (string, []byte) { return string(b[1 : 1+b[0]]), b[1+b[0]:] }

// serve records messages as "exchange routing-key body". The password must be "secret".
func (a *amqpServer) serve(s *server, conn net.Conn) {
	c := &amqpConn{Conn: conn, r: bufio.NewReader(conn)}
	if _, err := c.r.Discard(len("AMQP\x00\x00\x09\x01")); err != nil {
		return
	}
	c.method(0, 10, 10, []byte{0, 9}, long(""), long("PLAIN"), long("en_US")) // connection.start
	var message string
	var size, published uint64
	for {
		kind, channel, payload, err := c.read()
		if err != nil {
			return
		}
		switch kind {
		case 2: // header of a message
			size = binary.BigEndian.Uint64(payload[4:])
			c.transient = !isPersistent(payload[12:])
			continue
		case 3: // a part of its body
			message += string(payload)
			if size -= uint64(len(payload)); size == 0 {
				published++
				a.confirm(s, c, channel, published, message)
			}
			continue
		case 8: // heartbeat
			continue
		}
		switch class, id, args := binary.BigEndian.Uint16(payload), binary.BigEndian.Uint16(payload[2:]), payload[4:]; [2]uint16{class, id} {
		case [2]uint16{10, 11}: // connection.start-ok
			if !bytes.Contains(args, []byte("\x00ozone\x00secret")) {
				_ = c.Close()
				return
			}
			c.method(0, 10, 30, []byte{0, 0}, []byte{0, 2, 0, 0}, []byte{0, 0}) // connection.tune
		case [2]uint16{10, 40}: // connection.open
			c.method(0, 10, 41, short(""))
		case [2]uint16{20, 10}: // channel.open
			c.method(channel, 20, 11, long(""))
		case [2]uint16{10, 50}, [2]uint16{20, 40}, [2]uint16{40, 10}, [2]uint16{85, 10}: // close, exchange.declare, confirm.select
			c.method(channel, class, id+1)
		case [2]uint16{60, 40}: // basic.publish
			exchange, rest := cutShort(args[2:])
			key, flags := cutShort(rest)
			c.mandatory = flags[0]&1 != 0
			message = exchange + " " + key + " "
		}
	}
}

// isPersistent reports whether the properties of a message have the delivery mode 2. Of the properties that precede the
// mode, it knows only the content type.
func isPersistent(properties []byte) bool {
	const hasContentType, hasDeliveryMode = 1 << 15, 1 << 12
	flags, values := binary.BigEndian.Uint16(properties), properties[2:]
	if flags&hasContentType != 0 {
		_, values = cutShort(values)
	}
	return flags&hasDeliveryMode != 0 && values[0] == 2
}

// confirm accepts or rejects a message. As in RabbitMQ, a message that no queue gets is confirmed too, and only a
// mandatory one is returned to the sender before that. A transient message is lost, as if the server had restarted.
func (a *amqpServer) confirm(s *server, c *amqpConn, channel uint16, tag uint64, message string) {
	if a.silent.Load() {
		return
	}
	if a.full.Load() {
		c.method(channel, 60, 120, binary.BigEndian.AppendUint64(nil, tag), []byte{0}) // basic.nack
		return
	}
	if a.unroutable.Load() && c.mandatory {
		c.method(channel, 60, 50, []byte{1, 56}, short("NO_ROUTE"), short(""), short("")) // basic.return
		c.frame(2, channel, append([]byte{0, 60}, make([]byte, 12)...))                   // without a body
	} else if !a.unroutable.Load() && !c.transient {
		s.add(message)
	}
	c.method(channel, 60, 80, binary.BigEndian.AppendUint64(nil, tag), []byte{0}) // basic.ack
}

// Messages that no queue gets are not delivered, unless the configuration says so.
func TestAMQPWithoutQueue(t *testing.T) {
	a := new(amqpServer)
	s := startServer(t, a.serve)
	address := "amqp://ozone:secret@" + s.l.Addr().String() + "/?exchange=events&exchange_type=fanout"
	a.unroutable.Store(true)
	strict := target(t, address)
	err := strict.Send(testContext(t), []Record{record("ObjectCreated:Put", "a")})
	if err == nil || !strings.Contains(err.Error(), "NO_ROUTE") {
		t.Errorf("without a queue: got %v, want an error with %q", err, "NO_ROUTE")
	}
	if err := target(t, address+"&mandatory=false").SendRaw(testContext(t), []byte("{}")); err != nil {
		t.Errorf("without a queue and with mandatory=false: got %v, want no error", err)
	}
	a.unroutable.Store(false)
	a.full.Store(true)
	if err := strict.SendRaw(testContext(t), []byte("{}")); err == nil {
		t.Error("with a server that rejects the message: got no error, want one")
	}
	a.full.Store(false)
	if err := strict.Send(testContext(t), []Record{record("ObjectCreated:Put", "b")}); err != nil {
		t.Error(err)
	}
	if got := s.messages(); len(got) != 1 {
		t.Errorf("got the messages %q, want one", got)
	} else if !strings.HasPrefix(got[0], `events  {"Records"`) {
		t.Errorf("got the message %q, want the prefix %q", got[0], `events  {"Records"`)
	}
}
