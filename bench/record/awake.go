package record

import (
	"errors"
	"fmt"
	"os"
	"strings"
)

const (
	idleDriver  = "/sys/devices/system/cpu/cpuidle/current_driver"
	wakeLatency = "/dev/cpu_dma_latency"
)

// keepAwake has all idle processors of the machine poll, until the file is closed or the process ends (Linux's PM QoS,
// as cyclictest uses it). Where a hypervisor is slow to wake one, that is else most of a p99, and makes the generator
// late. Polling counts as idle time, so it is nobody's CPU. It takes root, and a kernel with a driver for idle states.
func keepAwake(driver, latency string) (*os.File, error) {
	if name, _ := os.ReadFile(driver); len(name) == 0 || strings.TrimSpace(string(name)) == "none" {
		return nil, errors.New("record: AWAKE: this kernel has no cpuidle driver; boot it with idle=poll instead")
	}
	f, err := os.OpenFile(latency, os.O_WRONLY, 0)
	if err != nil {
		return nil, fmt.Errorf("record: AWAKE takes root: %w", err)
	}
	if _, err := f.Write(make([]byte, 4)); err != nil { // an int32 of microseconds
		return nil, errors.Join(fmt.Errorf("record: AWAKE: %w", err), f.Close())
	}
	return f, nil
}
