// Preloaded into a program, this sends its connections for port N of $STORED_HOST to port $ACTUAL_PORT_N of 127.0.0.1.

#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>

int connect(int socket, const struct sockaddr *address, socklen_t length) {
    int (*next)(int, const struct sockaddr *, socklen_t) = dlsym(RTLD_NEXT, "connect");
    const char *host = getenv("STORED_HOST");
    if (!host || address->sa_family != AF_INET) return next(socket, address, length);
    struct sockaddr_in target = *(const struct sockaddr_in *)address;
    char name[sizeof "ACTUAL_PORT_65535"];
    snprintf(name, sizeof name, "ACTUAL_PORT_%hu", ntohs(target.sin_port));
    const char *port = getenv(name);
    if (port && target.sin_addr.s_addr == inet_addr(host)) {
        target.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        target.sin_port = htons(atoi(port));
    }
    return next(socket, (const struct sockaddr *)&target, sizeof target);
}
