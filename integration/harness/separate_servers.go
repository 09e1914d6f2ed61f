package harness

import (
	"cmp"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"
)

// Service is the name of the service that several oms form.
const Service = "omservice"

// addSeparateServers adds a process for each om, datanode and gateway.
func (s *Store) addSeparateServers(o Options, ports []int) error {
	replication := 1
	if o.Datanodes >= 3 {
		replication = 3
	}
	l := layout{o: o, ports: ports, shared: []string{
		"ozone.server.default.replication=" + strconv.Itoa(replication),
		"hdds.heartbeat.interval=500ms",
	}}
	if err := l.findHosts(); err != nil {
		return err
	}
	l.assignOMAddresses(s)
	l.shared = append(l.shared, settingsOf(o.Conf)...)
	s.Settings = l.shared
	l.addOMs(s)
	for i := range max(o.Gateways, 1) {
		name := numbered("s3g", i, o.Gateways)
		s3, web := l.port(name), l.port(name)
		s.Endpoints = append(s.Endpoints, "http://"+s3)
		s.S3Gs = append(s.S3Gs, l.process(name, "s3g", web,
			"ozone.s3g.http-address="+s3, "ozone.s3g.webadmin.http-address="+web))
	}
	for i := range o.Datanodes {
		name := datanodeName(i)
		data, web := l.port(name), l.port(name)
		host, port, _ := net.SplitHostPort(data) // made by port
		s.Datanodes = append(s.Datanodes, l.process(name, "datanode", web, "hdds.datanode.dir="+filepath.Join(o.Dir, name),
			"hdds.datanode.hostname="+host, "hdds.container.ipc.port="+port, "hdds.datanode.http-address="+web))
	}
	s.OM, s.S3G = s.OMs[0], s.S3Gs[0]
	s.OMAddress, s.Endpoint = s.OMAddresses[0], s.Endpoints[0]
	return nil
}

// numbered returns name if the number of such processes is not set (of is 0), else name with a number
// from 1.
func numbered(name string, i, of int) string {
	if of == 0 {
		return name
	}
	return name + strconv.Itoa(i+1)
}

func datanodeName(i int) string { return fmt.Sprintf("datanode%d", i) }

// layout assigns addresses and creates processes.
type layout struct {
	o      Options
	ports  []int
	hosts  map[string]string // of processes, on Options.Network
	shared []string          // settings of every process
}

// findHosts creates the nodes of the network.
func (l *layout) findHosts() (err error) {
	if l.o.Network == nil {
		return nil
	}
	var names []string
	for i := range max(l.o.OMs, 1) {
		names = append(names, numbered("om", i, l.o.OMs))
	}
	for i := range max(l.o.Gateways, 1) {
		names = append(names, numbered("s3g", i, l.o.Gateways))
	}
	for i := range l.o.Datanodes {
		names = append(names, datanodeName(i))
	}
	l.hosts = map[string]string{}
	for _, name := range names {
		if l.hosts[name], err = l.o.Network.Node(cmp.Or(l.o.Nodes[name], name)); err != nil {
			return err
		}
	}
	return nil
}

// port returns the next free address of a process.
func (l *layout) port(process string) string {
	host := "127.0.0.1"
	if own, ok := l.hosts[process]; ok {
		host = own
	}
	next := l.ports[0]
	l.ports = l.ports[1:]
	return net.JoinHostPort(host, strconv.Itoa(next))
}

func (l *layout) process(name, program, http string, own ...string) *Process {
	p := NewProcess(name, l.o.Dir, filepath.Join(l.o.Bin, program))
	p.HTTP = http
	p.Args = []string{"-D", "ozone.security.enabled=false"} // a later argument overrides it
	if node := l.o.Nodes[name]; node != "" {
		p.Args = append(p.Args, "-D", "mini.machine.name="+node)
	}
	for _, d := range append(append([]string{}, own...), l.shared...) {
		p.Args = append(p.Args, "-D", d)
	}
	if l.o.Network != nil {
		p.Wrapper = l.o.Network.Command(cmp.Or(l.o.Nodes[name], name))
	}
	return p
}

// assignOMAddresses chooses the addresses of the oms and configures all servers with them.
func (l *layout) assignOMAddresses(s *Store) {
	if l.o.OMs == 0 {
		s.OMAddresses = []string{l.port(numbered("om", 0, 0))}
		l.shared = append(l.shared, "ozone.om.address="+s.OMAddresses[0])
		return
	}
	var ids []string
	for i := range l.o.OMs {
		id := numbered("om", i, l.o.OMs)
		rpc, raft := l.port(id), l.port(id)
		_, port, _ := net.SplitHostPort(raft) // made by port
		ids, s.OMAddresses = append(ids, id), append(s.OMAddresses, rpc)
		l.shared = append(l.shared, "ozone.om.address."+Service+"."+id+"="+rpc, "ozone.om.ratis.port."+Service+"."+id+"="+port)
	}
	l.shared = append(l.shared, "ozone.om.service.ids="+Service, "ozone.om.nodes."+Service+"="+strings.Join(ids, ","))
}

func (l *layout) addOMs(s *Store) {
	for i := range max(l.o.OMs, 1) {
		name := numbered("om", i, l.o.OMs)
		web := l.port(name)
		own := []string{"ozone.om.http-address=" + web, "ozone.om.db.dirs=" + filepath.Join(l.o.Dir, name)}
		if l.o.OMs > 0 {
			own = append(own, "ozone.om.node.id="+name)
		}
		s.OMs = append(s.OMs, l.process(name, "om", web, own...))
	}
}
