package datanode

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/trace"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
)

// slowToDrain is a datanode whose uploads need half a minute to commit their blocks.
type slowToDrain struct{ *Server }

func (slowToDrain) Close() error {
	time.Sleep(30 * time.Second)
	return nil
}

func TestSlowDrainIsNotCutOff(t *testing.T) {
	defaults, err := conf.Load(conf.Options{})
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		open := func(context.Context, trace.TracerProvider) (daemon.Service, error) {
			stop()
			return slowToDrain{new(Server)}, nil
		}
		if err := daemon.Serve(ctx, "datanode", defaults, zerolog.Nop(), open); err != nil {
			t.Error(err)
		}
	})
}
