//go:build unix && !linux && (integration || long)

package clustertest

func echoIfAsked() {}
