package containers

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/testcontainers/testcontainers-go"
	tcnetwork "github.com/testcontainers/testcontainers-go/network"
	"github.com/testcontainers/testcontainers-go/wait"

	"github.com/mini-ozone/mini-ozone/integration/clients"
	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// containers is a cluster of containers of our image: one om, three datanodes and
// a gateway on a network of their own, like compose/ozones3 with three copies.
type containers struct {
	om, s3g   testcontainers.Container
	datanodes []testcontainers.Container
	endpoint  string
}

func startContainers(t *testing.T, conf map[string]string, mounts ...testcontainers.ContainerMount) *containers {
	t.Helper()
	image := buildImage(t)
	ctx := t.Context()
	network, err := tcnetwork.New(ctx)
	if err != nil {
		t.Fatal(err)
	}
	testcontainers.CleanupNetwork(t, network)
	c := &containers{}
	run := func(name, program string, ports ...string) testcontainers.Container {
		t.Helper()
		env := map[string]string{
			"OZONE-SITE.XML_ozone.om.address":              "om",
			"OZONE-SITE.XML_ozone.metadata.dirs":           "/data/metadata",
			"OZONE-SITE.XML_hdds.datanode.dir":             "/data/hdds",
			"OZONE-SITE.XML_hdds.heartbeat.interval":       "500ms",
			"OZONE-SITE.XML_ozone.scm.stale.node.interval": "5s",
			"OZONE-SITE.XML_ozone.security.enabled":        "false",
			"OZONE_SSE_KEYS":                               "k1:" + base64.StdEncoding.EncodeToString(make([]byte, 32)),
		}
		for key, value := range conf {
			env["OZONE-SITE.XML_"+key] = value
		}
		ctr, err := testcontainers.GenericContainer(ctx, testcontainers.GenericContainerRequest{
			Started: true,
			ContainerRequest: testcontainers.ContainerRequest{
				Image: image, Cmd: []string{program}, Env: env, ExposedPorts: ports, Hostname: name,
				Mounts:   append(testcontainers.Mounts(testcontainers.VolumeMount("", "/data")), mounts...),
				Networks: []string{network.Name}, NetworkAliases: map[string][]string{network.Name: {name}},
				ConfigModifier: func(c *container.Config) {
					c.User, c.Healthcheck = "1000:1000", &container.HealthConfig{Test: []string{"NONE"}}
				},
				// Docker's health checks would continue after the start. Five of them used most of two cores.
				WaitingFor: wait.ForExec([]string{program, "healthcheck"}).WithStartupTimeout(90 * time.Second).WithPollInterval(200 * time.Millisecond),
			},
		})
		if ctr != nil {
			t.Cleanup(func() { endContainer(t, name, ctr) })
		}
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		return ctr
	}
	c.om = run("om", "om")
	for i := range 3 {
		c.datanodes = append(c.datanodes, run(fmt.Sprintf("datanode%d", i), "datanode"))
	}
	c.s3g = run("s3g", "s3g", "9878/tcp")
	c.find(t)
	return c
}

// find looks up the address of the gateway, whose port changes when the container is restarted.
func (c *containers) find(t *testing.T) {
	t.Helper()
	endpoint, err := c.s3g.PortEndpoint(t.Context(), "9878/tcp", "http")
	if err != nil {
		t.Fatal(err)
	}
	c.endpoint = endpoint
}

func endContainer(t *testing.T, name string, ctr testcontainers.Container) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if t.Failed() {
		if logs, err := ctr.Logs(ctx); err == nil {
			out, _ := io.ReadAll(logs)
			t.Logf("%s: end of the log:\n%s", name, out[max(0, len(out)-4<<10):])
		}
	}
	if err := ctr.Terminate(ctx); err != nil {
		t.Errorf("%s: %v", name, err)
	}
}

// buildImage makes the image from the programs under test, as `make image` does
// from bin/, when the first test needs it.
func buildImage(t *testing.T) string {
	t.Helper()
	harness.Programs(t)
	harness.ChangesInterfaces(t)
	if err := makeImage(); err != nil {
		t.Fatal(err)
	}
	return imageName
}

const imageName = "mini-ozone:test"

var makeImage = sync.OnceValue(func() error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	bin, err := harness.BuildShared()
	if err != nil {
		return err
	}
	return harness.BuildImage(ctx, imageName, bin)
})

// TestContainers runs the real clients against a cluster of containers. Then one datanode is stopped,
// and finally every container is restarted.
func TestContainers(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	testenv.Need(t, "docker")
	c := startContainers(t, nil)
	t.Run("clients", func(t *testing.T) { clients.RunAll(t, open(c.endpoint)) })
	t.Run("undo after goofys", func(t *testing.T) { undoAfterGoofys(t, c) })

	s3 := s3raw.New(c.endpoint)
	before := bytes.Repeat([]byte("before"), 100_000)
	s3.MustPut(t, "/outage", nil)
	s3.MustPut(t, "/outage/before", before)
	t.Run("one datanode stopped", func(t *testing.T) {
		stop := 5 * time.Second
		if err := c.datanodes[0].Stop(t.Context(), &stop); err != nil {
			t.Fatal(err)
		}
		s3.MustGet(t, "/outage/before", before)
		for i := range 20 {
			body := bytes.Repeat([]byte{byte(i)}, 50_000*i)
			s3.MustPut(t, fmt.Sprintf("/outage/during-%d", i), body)
			s3.MustGet(t, fmt.Sprintf("/outage/during-%d", i), body)
		}
		if err := c.datanodes[0].Start(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
	t.Run("every container restarted", func(t *testing.T) {
		all := append(append([]testcontainers.Container{c.s3g}, c.datanodes...), c.om)
		for _, ctr := range all {
			stop := 10 * time.Second
			if err := ctr.Stop(t.Context(), &stop); err != nil {
				t.Fatal(err)
			}
		}
		for i := range all { // om first
			if err := all[len(all)-1-i].Start(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		c.find(t)
		s3 := s3raw.New(c.endpoint)
		s3.MustGet(t, "/outage/before", before)
		s3.MustGet(t, "/outage/during-19", bytes.Repeat([]byte{19}, 50_000*19))
		s3.MustPut(t, "/outage/after", before)
		s3.MustGet(t, "/outage/after", before)
	})
}

// open returns an endpoint that accepts any keys.
func open(url string) clients.Endpoint {
	return clients.Endpoint{URL: url, AccessKey: "thisisakey", SecretKey: "any-secret"}
}
