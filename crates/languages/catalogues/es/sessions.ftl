### Model-written translation. No native speaker has reviewed it.

sessions-title = Sesiones
sessions-lead = Una sesión se cierra tras { $idle } sin usarse y, como máximo, tras { $lifetime }.
sessions-browser = Navegador
sessions-address = Dirección IP
sessions-since = Desde
sessions-last-use = Último uso
sessions-action = Acción
sessions-none = No hay ninguna sesión.
sessions-this-one = esta sesión
sessions-end = Cerrar
sessions-row = { $name }, desde el { $time }
sessions-end-all = Cerrar todas las sesiones
sessions-end-all-submit = Cerrar todas las sesiones, incluida esta, y revocar todos los tokens
sessions-browser-on-system = { $browser } en { $system }
sessions-some-browser = un navegador
sessions-some-system = un sistema desconocido
sessions-iphone = un iPhone
sessions-ipad = un iPad
