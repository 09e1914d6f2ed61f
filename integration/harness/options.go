package harness

// Kind says which programs make up a store.
type Kind int

// The kinds of stores.
const (
	Server   Kind = iota // `ozone server`
	LocalRun             // `ozone local run`
	Separate             // om, datanode and s3g
)

// Options describe a Store. The zero value is `ozone server` on one new folder. Every kind is in open mode, unless Conf
// or Args set ozone.security.enabled.
type Options struct {
	Kind Kind
	Bin  string // the folder with the programs; Start takes that of Programs by default
	Dir  string // for logs and data; by default a temporary folder, which Close removes
	// Conf has configuration keys for all processes. They override those that this package sets.
	Conf map[string]string
	// Args are further arguments for all processes.
	Args []string
	// Env returns additional environment variables for a process. It may be nil.
	Env func(process string) []string

	// Folders has the data of Server or LocalRun, as in /disk{1...4}. By default it is one folder in Dir.
	Folders string

	// The remaining options are for Separate.

	Datanodes int // 0: three
	OMs       int // 0: one, without a service; else the oms of service "omservice"
	Gateways  int // 0: one
	// Network gives each process its own node and address. If it is nil, all processes use loopback.
	Network *Network
	// Nodes names the node of each process that shares one with other processes.
	Nodes map[string]string
}

// settingsOf returns a configuration in the form key=value.
func settingsOf(conf map[string]string) (settings []string) {
	for key, value := range conf {
		settings = append(settings, key+"="+value)
	}
	return settings
}

// flagsOf puts -D before each setting.
func flagsOf(settings []string) (flags []string) {
	for _, setting := range settings {
		flags = append(flags, "-D", setting)
	}
	return flags
}
