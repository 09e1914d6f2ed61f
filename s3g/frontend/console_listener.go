package frontend

import (
	"context"
	"net"
)

// consoleListener is the listener at Config.ConsoleAddress.
type consoleListener struct{ net.Listener }

type consoleKey struct{}

// listenerContext is http.Server.BaseContext.
func listenerContext(l net.Listener) context.Context {
	_, ofConsole := l.(consoleListener)
	return context.WithValue(context.Background(), consoleKey{}, ofConsole)
}

// AtConsoleAddress reports whether the request with this context has arrived at Config.ConsoleAddress.
func AtConsoleAddress(ctx context.Context) bool { return ctx.Value(consoleKey{}) == true }
