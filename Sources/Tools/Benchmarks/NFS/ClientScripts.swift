import Console
import Foundation
import MountHost
import Synchronization

/// What starts the client's kernel, and what that runs first.
struct ClientScripts {
    private static let modules = "/usr/lib/uml/modules"

    let folder: String
    let servers: [String]
    /// The servers are reached at their addresses of loopback, with nothing between.
    let isNear: Bool

    /// Lets addresses of loopback pass the device (the kernel's Documentation/networking/ip-sysctl.rst).
    ///
    /// Now and then such a kernel overlooks a packet until the next one comes, which is its repetition: 200 ms later as TCP comes, and as long as
    /// 400 calls take. Far away so short a time would have packets repeated that are on their way.
    private func nearRoute(_ device: String, to destination: String) -> String {
        "echo 1 > /proc/sys/net/ipv4/conf/\(device)/route_localnet; ip route replace \(destination) dev \(device) rto_min 5ms"
    }

    func write() throws {
        let links = """
            set -e; cd '\(folder)'; mkdir -p lib/modules uml; cp -rs \(Self.modules)/* lib/modules/; v=$(ls lib/modules); depmod -b "$PWD" $v
            for m in nfsv4 sch_netem; do modprobe -d "$PWD" -S $v --show-depends $m; done | awk '{print $2}' > modules
            """
        guard MountPoint.run(["bash", "-c", links]) == 0 else {
            throw CommandFailure(
                "bench nfs", Self.modules, "the modules of the client's kernel are not as expected", hint: "reinstall user-mode-linux")
        }
        for (name, text) in [("init", initialization), ("namespace", namespace)] {
            try LocalFiles.write(text, to: "\(folder)/\(name)")
            guard chmod("\(folder)/\(name)", 0o755) == 0 else { throw LocalFiles.failure("write", "\(folder)/\(name)") }
        }
    }

    /// Runs the steps in their order, each in a shell of its own.
    private var initialization: String {
        """
        #!/bin/bash
        export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LANG=C.UTF-8
        hostname bench; mount -t proc proc /proc; mount -t sysfs sys /sys; mountpoint -q /dev || mount -t devtmpfs dev /dev
        mkdir -p /dev/shm; mount -t tmpfs shm /dev/shm; ln -sf /proc/self/fd /dev/fd
        mount -t tmpfs run /run; mount -t tmpfs mnt /mnt; mkdir -p /mnt/w; mount -t hostfs none -o '\(folder)' /mnt/w
        ip addr add 10.99.0.2/30 dev vec0; ip link set vec0 up
        \(isNear ? nearRoute("vec0", to: "127.0.0.1 via \(ClientKernel.serverAddress)") : "ip link set lo up")
        while read -r module; do insmod "$module"; done < /mnt/w/modules
        for ((n = 1; ; n++)); do
            step=/mnt/w/steps/$n
            until [ -e $step ]; do sleep 0.02; done
            ( set -e; . $step ) > $step.output 2> $step.errors < /dev/null
            echo $? > $step.new; mv $step.new $step.status
        done

        """
    }

    private var namespace: String {
        let address = ClientKernel.serverAddress
        let ways = servers.indices.map { place in
            "socat TCP4-LISTEN:\(ClientKernel.firstPort + place),bind=\(address),fork,nodelay UNIX-CONNECT:s\(place) &"
        }
        let words = [
            "linux.uml umid=bench uml_dir='\(folder)/uml' mem=512M vec0:transport=tap,ifname=tapk,depth=128,gro=1",
            "root=/dev/root rootfstype=hostfs rootflags=/ ro init='\(folder)/init' con=null con0=null,fd:1 quiet loglevel=3",
            "< /dev/null > console 2>&1",
        ]
        return """
            #!/bin/bash
            ip link set lo up; ip tuntap add dev tapk mode tap; ip addr add \(address)/30 dev tapk; ip link set tapk up
            \(isNear ? nearRoute("tapk", to: "10.99.0.0/30") : ways.joined(separator: "\n"))
            \(words.joined(separator: " "))
            : > ended

            """
    }
}

/// Steps are numbered from 1 on.
final class StepCounter: Sendable {
    private let last = Mutex(0)
    func next() -> Int {
        last.withLock {
            $0 += 1
            return $0
        }
    }
}
